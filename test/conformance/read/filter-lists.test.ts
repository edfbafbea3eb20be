/** Lists of header values in filters, and the warnings about filters that select something unintended. */
import { expect } from 'vitest';
import { inProcess, test } from '../../support/api-test.ts';
import { all, clientOf, offsets } from '../../support/client/client-api.ts';
import { filter as query, warned } from '../../support/input-steps.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { publishAll } from '../../support/read/filter-steps.ts';

const STREAM = '/v1/streams/s';
const GROUP = `${STREAM}/groups/g`;
const LIST = { tenant: 'a', type: ['Opened', 'Closed'] };
const layoutTest = inProcess('its own table layout');

async function createEvents(api) {
  await createStream(api);
  const headers = ['Opened', 'Paid', 'Closed', 7, ['Opened', 'Closed']].flatMap((type) => [
    { tenant: 'a', type },
    { tenant: 'b', type },
  ]);
  await publishAll(api, [...headers.map((one) => ({ headers: one })), {}]);
}

function setLayout(api, writable) {
  api.components.layout = {
    writable: async (needed) => needed <= writable,
    state: async () => ({ version: writable, writable }),
  };
}

test.for([
  [{ filter: LIST }, [0, 4]],
  [{ filter: LIST, match: 'any' }, [0, 1, 2, 4, 5, 6, 8]],
  [{ filter: { type: ['Paid', 7] } }, [2, 3, 6, 7]],
  [{ filter: { type: ['Paid', '7.0', ['Opened']] } }, [2, 3]],
  [{ filter: [LIST, { type: ['Closed', 'Paid'] }] }, [4]],
  [{ filter: { type: [] } }, []],
  [{ filter: { type: Array.from({ length: 2_000 }, (_, n) => n) } }, [6, 7]],
])(
  'F11: list %# selects the same messages in reads and groups',
  async ([options, expected], { api }) => {
    await createEvents(api);
    await ok(api, `PUT ${GROUP}`, options);
    await ok(api, 'POST /v1/definitions', { groups: [{ stream: 's', name: 'g2', ...options }] });

    expect(offsets(await all(clientOf(api).read({ stream: 's', ...options })))).toEqual(expected);
    for (const group of [GROUP, `${GROUP}2`])
      expect(offsets((await ok(api, `POST ${group}/receive`, { max: 20 })).messages)).toEqual(
        expected,
      );
  },
);

test('F1: repeated filter parameters are an array of filters', async ({ api }) => {
  await createEvents(api);
  const read = async (text) => offsets((await ok(api, `GET ${STREAM}/messages?${text}`)).messages);

  expect(await read(`${query({ tenant: 'a' })}&${query({ type: LIST.type })}`)).toEqual([0, 4]);
  expect(await read(`${query({ type: 'Paid' })}&filter=a%22b&match=any`)).toEqual([2, 3]);
});

test.for([
  [[{ type: 'a' }, { type: 'b' }], 'all', ['filter_never_matches filter[1].type']],
  [[{ n: [1, 2] }, { n: [2, 3] }, { n: [1, 3] }], 'all', ['filter_never_matches filter[2].n']],
  [{ type: [] }, 'all', ['filter_never_matches filter.type']],
  [{ type: ['a', {}] }, 'any', ['filter_never_matches filter.type[1]']],
  [[LIST, { tenant: 'b', type: 'Paid' }], 'any', ['filter_nesting_ignored filter[0]']],
  [[{ type: 'a' }, { type: 'b' }], 'any', []],
  [[LIST, { type: 'Closed' }], 'all', []],
  [[LIST], 'any', []],
])('F12: %j with match %s gets the warnings %j', async ([filter, match, expected], { api }) => {
  await createStream(api);
  for (const [request, body] of [
    [`GET ${STREAM}/messages?${query(filter)}&match=${match}`],
    [`POST ${STREAM}/read`, { filter, match }],
    [`PUT ${GROUP}`, { filter, match }],
    [`PATCH ${GROUP}`, { filter }],
    [`PATCH ${GROUP}`, { match }],
    [`GET ${GROUP}`],
  ])
    expect(warned(await ok(api, request, body)), request).toEqual(expected);
  const groups = [{ stream: 's', name: 'g', filter, match }];
  expect(warned(await ok(api, 'POST /v1/definitions', { groups }))).toEqual(
    expected.map((warning) => warning.replace(' ', ' groups[0].')),
  );
});

test('F12: the client warns of a condition that is undefined', async ({ api }) => {
  await createStream(api);
  const warnings = [];
  const client = clientOf(api, { onWarning: (message) => warnings.push(message.split(',')[0]) });
  await all(client.read({ stream: 's', filter: undefined }));
  await all(client.read({ stream: 's', filter: { origin: undefined } }));
  await client.group({ stream: 's', name: 'g' }).create({ filter: { type: ['a', undefined] } });
  await client.stream('s').publish({ text: '', headers: { filter: { a: undefined } } });

  expect(warnings).toEqual(['filter.origin is undefined', 'filter.type.1 is undefined']);
});

for (const [kind, parent, settings] of [
  ['stream', STREAM, {}],
  ['super_stream', '/v1/super-streams/s', { partitions: 2 }],
]) {
  const group = `${parent}/groups/g`;
  const applying = (fields) => ({ groups: [{ [kind]: 's', name: 'g', ...fields }] });
  async function expectRefused(api, fields, { field, method = 'PATCH' }) {
    for (const [request, body] of [
      [`${method} ${group}`, fields],
      ['POST /v1/definitions?dry_run=true', applying(fields)],
      ['POST /v1/definitions', applying(fields)],
    ])
      expect((await api.call(request, { body })).json(), request).toMatchObject({
        code: 'setting_not_supported',
        field: expect.stringContaining(field),
      });
  }

  layoutTest(`F13: before layout 10, no group of a ${kind} gets a list`, async ({ api }) => {
    await ok(api, `PUT ${parent}`, settings);
    setLayout(api, 9);
    await expectRefused(api, { filter: LIST }, { field: 'filter.type', method: 'PUT' });
    await ok(api, `PUT ${group}`, { filter: ['north', { type: 'Opened' }] });
    await expectRefused(api, { filter: [{ type: ['Opened'] }] }, { field: 'filter[0].type' });
  });

  layoutTest(
    `F13: a stored list on a ${kind} gets a warning, and unlocks nothing`,
    async ({ api }) => {
      await ok(api, `PUT ${parent}`, settings);
      await ok(api, `PUT ${group}`, { filter: LIST });
      setLayout(api, 9);
      for (const [request, body] of [
        [`GET ${group}`],
        [`PUT ${group}`],
        [`PUT ${group}`, { filter: LIST }],
        [`PATCH ${group}`, { max_attempts: 9 }],
        ['POST /v1/definitions', applying({ filter: { type: LIST.type, tenant: 'a' } })],
      ])
        expect((await ok(api, request, body)).warnings, request).toMatchObject([
          { code: 'filter_needs_upgrade' },
        ]);

      await expectRefused(api, { filter: { type: ['Paid'] } }, { field: 'filter.type' });
      await expectRefused(api, { filter: LIST, ordering: 'stream' }, { field: 'ordering' });
      await expectRefused(
        api,
        { filter: LIST, ordering: 'key', on_failure: 'hold' },
        { field: 'on_failure' },
      );
      expect(warned(await ok(api, `PATCH ${group}`, { filter: null }))).toEqual([]);
    },
  );
}

layoutTest(
  'F13: before layout 10, a read with a list works and gets a warning',
  async ({ api }) => {
    await createEvents(api);
    setLayout(api, 9);
    const page = await ok(api, `POST ${STREAM}/read`, { filter: LIST });

    expect(offsets(page.messages)).toEqual([0, 4]);
    expect(warned(page)).toEqual(['filter_needs_upgrade filter.type']);
  },
);
