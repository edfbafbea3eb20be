/** A policy whose limit is above a stream's own. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';

test.for([
  ['^logs', 'max-age', '90D', 'max_age 7D'],
  ['^logs', 'max-length', 2_000_000, 'max_length 1000000'],
  ['^logs', 'max-age', '7D', undefined],
  ['^logs', 'max-age', '1D', undefined],
  ['^other', 'max-age', '90D', undefined],
])(
  'POL16: a policy for %s with %s %s warns of: %s',
  async ([pattern, key, value, own], { api }) => {
    await api.call('PUT /v1/streams/logs', { body: { max_age: '7D', max_length: 1_000_000 } });
    const body = { pattern, definition: { [key]: value } };
    const message = expect.stringContaining(`"logs": its own ${own} still applies`);
    const expected = (field) => own && [{ code: 'policy_overridden', field, message }];

    const imported = await api.call('POST /v1/definitions', {
      body: { policies: [{ name: 'p', ...body }] },
    });
    const set = await api.call('PUT /v1/policies/p', { body });

    expect([imported.status, set.status]).toEqual([200, 200]);
    expect(imported.json().warnings).toEqual(expected(`policies.p.definition.${key}`));
    expect(set.json().warnings).toEqual(expected(`definition.${key}`));
  },
);
