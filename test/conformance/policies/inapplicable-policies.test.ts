/** A policy whose keys do not fit its kinds of resources. */
import { expect } from 'vitest';
import { test } from '../../support/api-test.ts';

test('POL15: a policy that can never apply is accepted with a warning', async ({ api }) => {
  for (const [apply_to, definition, fix] of [
    ['queues', { 'max-age': '1D' }, 'streams'],
    ['quorum_queues,exchanges', { max_age: '1D', expires: null }, 'streams'],
    ['exchanges', { 'max-length': 5 }, 'streams,queues'],
    ['classic_queues', { 'max-age': '1D', 'max-length': 5 }],
    ['all', { 'max-age': '1D' }],
    ['queues', {}],
  ]) {
    const body = { pattern: '^x', apply_to, definition };
    const expected = (field) =>
      fix && [
        {
          code: 'policy_never_applies',
          field,
          message: expect.stringContaining(`set apply_to to ${fix}`),
        },
      ];
    const set = (await api.call('PUT /v1/policies/p', { body })).json();
    expect([set.apply_to, set.warnings]).toEqual([apply_to, expected('apply_to')]);
    const imported = await api.call('POST /v1/definitions', {
      body: { policies: [{ name: 'p', ...body }] },
    });
    expect(imported.json().warnings).toEqual(expected('policies.p.apply_to'));
  }
});
