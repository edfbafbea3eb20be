/** Named one-off and recurring schedules, on both stores. */
import { describe, expect, vi } from 'vitest';
import { corruptError } from '../../../lib/ports/store-error.ts';
import { runSchedules } from '../../../lib/services/schedules/run-schedules.ts';
import { START_MS } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { listHeld } from '../../support/delayed-steps.ts';
import { told } from '../../support/publish/publish-steps.ts';
import { bearer, requireTokens } from '../../support/tokens.ts';

const [MINUTE, DAY] = [60_000, 86_400_000];
const MESSAGE = { text: 'a', headers: { id: 'same' } };
const DEDUPLICATED = { deduplication: { header: 'id' } };

function steps(api) {
  const call = async (line, body?, headers?) => {
    const response = await api.call(line.replace(' ', ' /v1/'), { body, headers });
    return response.status === 204 ? { status: 204 } : told(response);
  };
  const run = () => runSchedules(api.components, api.clock.nowMs());
  const read = async () => (await call('GET streams/s/messages')).messages;
  return {
    call,
    run,
    read,
    set: (fields, name = 'n', headers?) =>
      call(`PUT schedules/${name}`, { stream: 's', message: MESSAGE, ...fields }, headers),
    get: (name = 'n') => call(`GET schedules/${name}`),
    times: async () => (await read()).map(({ headers }) => headers['x-scheduled-at'] - START_MS),
    async pass(ms) {
      await api.clock.advance(ms);
      await Promise.all([run(), run()]);
      await api.release();
    },
  };
}

const test = inProcess('its hand on the clock').extend('on', async ({ api }) => {
  await api.call('PUT /v1/streams/s', { body: DEDUPLICATED });
  return steps(api);
});

describe.for(['embedded', 'aws'])('on the %s store', (store) => {
  test.override('apiOptions', { store });

  test('SC1: delay sets the time from now, and at names it for a duration', async ({ on }) => {
    expect(await on.set({ delay: '24h' })).toMatchObject({ at: START_MS + DAY });
    await on.pass(DAY);
    expect(await on.times()).toEqual([DAY]);

    expect(JSON.stringify(await on.set({ at: '24h' }))).toContain('set delay instead');
    expect(JSON.stringify(await on.set({ delay: '1h', every: '1h' }))).toContain(
      'cannot be combined with every',
    );
  });

  test('SC3: publishes each occurrence once and never early, and counts the missed ones', async ({
    api,
    on,
  }) => {
    const next = [1, 2, 3, 4, 5].map((n) => START_MS + n * MINUTE);
    expect(await on.set({ cron: ' *  * * * *' })).toMatchObject({
      status: 201,
      next,
      last: null,
      state: 'active',
    });
    await on.pass(MINUTE - 1);
    expect(await on.read()).toEqual([]);
    await on.pass(1);
    await on.pass(10.5 * MINUTE);
    expect(await on.times()).toEqual([MINUTE, 11 * MINUTE]);
    expect((await on.read())[1].headers).toMatchObject({
      id: 'same',
      'x-schedule': 'n',
      'x-schedule-missed': 9,
    });
    expect(await on.get()).toMatchObject({
      missed: 9,
      message: MESSAGE,
      last: { outcome: 'published', due: START_MS + 11 * MINUTE },
    });
    expect((await api.call('GET /metrics')).text).toContain(
      'varve_schedule_occurrences_total{outcome="missed"} 9',
    );
    expect(api.errors).toEqual([]);
  });

  test('SC2: a reminder can be moved, runs once however often it is set, and is removed after a day', async ({
    on,
  }) => {
    const at = START_MS + 2_000;
    await on.set({ at: at - 1_000 });
    expect(await on.set({ at: new Date(at) })).toMatchObject({ status: 200, next: [at] });
    await on.pass(2_000);
    expect(await on.set({ at })).not.toHaveProperty('warnings');
    expect(await on.set({ at, message: { text: 'b' } })).toMatchObject({
      state: 'finished',
      warnings: [{ code: 'schedule_finished' }],
    });
    await on.call('PATCH schedules/n', { paused: true });
    await on.call('PATCH schedules/n', { paused: false });
    await on.pass(DAY - 1);
    expect(await on.get()).toMatchObject({ next: [] });
    await on.pass(2 * MINUTE);
    expect(await on.get()).toMatchObject({ code: 'schedule_not_found' });
    expect(await on.set({ at })).toMatchObject({ warnings: [{ code: 'schedule_expired' }] });
    await on.set({ at: at + DAY }, 'late');
    await on.pass(0);
    expect(await on.times()).toEqual([2_000, 2_000 + DAY]);
  });

  test('SC2: a change publishes what was due and nothing later, and a pause keeps the phase', async ({
    api,
    on,
  }) => {
    await on.set({ every: '1s' });
    const save = vi.spyOn(api.components.schedules, 'save');
    await on.set({ every: 1_000 });
    expect(save).not.toHaveBeenCalled();
    await api.clock.advance(1_500);
    await on.set({ every: '1s', message: { text: 'b'.repeat(200_000) } });
    await on.pass(500);
    expect(await on.call('PATCH schedules/n', { paused: true })).toMatchObject({
      state: 'paused',
      next: [],
    });
    await on.pass(5_300);
    await on.call('PATCH schedules/n', { paused: false });
    await on.pass(700);
    await on.call('DELETE schedules/n');
    await on.pass(5_000);
    expect(await on.times()).toEqual([1_000, 2_000, 8_000]);
    expect((await on.read()).map(({ text }) => text.length)).toEqual([1, 200_000, 200_000]);
    expect(await api.components.schedules.wakes(START_MS + 9 * DAY, 1)).toEqual([]);
    expect(await on.call('DELETE schedules/n')).toMatchObject({ status: 404 });
  });

  test('SC2: a declaration resumes a paused schedule only if it says so', async ({ api, on }) => {
    const stillPaused = { state: 'paused', warnings: [{ code: 'still_paused', field: 'paused' }] };
    await on.set({ every: '1s' });
    await on.call('PATCH schedules/n', { paused: true });
    const save = vi.spyOn(api.components.schedules, 'save');

    expect(await on.set({ every: '1s' })).toMatchObject(stillPaused);
    expect(save).not.toHaveBeenCalled();
    expect(await on.set({ every: '2s', paused: null })).toMatchObject(stillPaused);
    expect(await on.set({ every: '2s', paused: true })).not.toHaveProperty('warnings');
    await on.pass(4_000);
    expect(await on.set({ every: '2s', paused: false })).toMatchObject({ state: 'active' });
    expect(await on.set({ every: '2s' })).not.toHaveProperty('warnings');
    await on.pass(2_000);
    expect(await on.times()).toEqual([6_000]);
  });

  const declarations = [
    ['PUT schedules/n', { stream: 's', every: '2h', message: MESSAGE }],
    [
      'POST definitions',
      { schedules: [{ name: 'n', stream: 's', every: '2h', message: MESSAGE }] },
    ],
  ];
  test.for(declarations.flatMap((one) => [true, false].map((paused) => [one[0], paused, one[1]])))(
    'SC2: %s keeps a concurrent change of paused to %s',
    async ([line, paused, body], { api, on }) => {
      await on.set({ every: '1h', paused: !paused });
      const { schedules } = api.components;
      vi.spyOn(schedules, 'save').mockImplementationOnce(async (write) => {
        await on.call('PATCH schedules/n', { paused });
        return await schedules.save(write);
      });

      const response = await on.call(line, body);

      expect(response.changes?.[0].after ?? response).toMatchObject({ every: '2h', paused });
      expect(await on.get()).toMatchObject({ every: '2h', paused });
    },
  );

  test('SC3: cancelling an occurrence does not end the recurrence', async ({ api, on }) => {
    await on.set({ every: '1s' });
    await api.clock.advance(1_000);
    await on.run();
    await on.call(`DELETE delayed/${(await listHeld(api))[0].id}`);
    await on.pass(1_000);
    expect(await on.times()).toEqual([2_000]);
  });

  test.for([
    ['x', [{ text: expect.any(String) }, { text: expect.any(String) }]],
    ['mqtt.default', undefined],
  ])(
    'SC7: occurrences that %s cannot route are kept, unless MQTT has no subscriber',
    async ([exchange, kept], { api, on }) => {
      await on.call(`PUT exchanges/${exchange}`, { type: 'topic' });
      await on.set({ stream: null, exchange, every: '1s' });
      await on.pass(1_000);
      await on.pass(1_000);
      const response = await api.call(`POST /v1/queues/varve.unrouted.${exchange}/get`, {
        body: { max: 10 },
      });

      expect((await on.get()).last.outcome).toBe('unroutable');
      expect({ kept: response.json().messages }).toMatchObject({ kept });
    },
  );

  test('SC3: an exchange routes each occurrence past every deduplication', async ({ on }) => {
    await on.call('PUT exchanges/x', { type: 'fanout', ...DEDUPLICATED });
    await on.set({ stream: null, exchange: 'x', every: '1s' });
    await on.pass(1_000);
    expect((await on.get()).last.outcome).toBe('unroutable');
    await on.call('POST exchanges/x/bindings', { destination_type: 'stream', destination: 's' });
    await on.pass(1_000);
    expect(
      await on.call('PUT policies/p', { pattern: '^x', definition: { 'delayed-message': true } }),
    ).toMatchObject({ status: 201 });
    await on.pass(1_000);
    expect(await on.times()).toEqual([2_000, 3_000]);
  });

  test('SC3: a deleted destination is shown and logged, and a new one gets the next occurrence', async ({
    api,
    on,
  }) => {
    await on.call('PUT queues/q');
    await on.set({ stream: null, queue: 'q', every: '1s' });
    await on.call('DELETE queues/q');
    expect((await on.call('GET schedules')).items).toMatchObject([
      { state: 'destination_missing' },
    ]);
    expect(await on.call('GET definitions')).toMatchObject({
      warnings: [{ code: 'schedules_omitted' }],
    });
    await on.pass(1_000);
    expect((await on.get()).last.outcome).toBe('destination_missing');
    expect(api.warnings).toMatchObject([{ event: 'messages_dropped', schedule: 'n' }]);
    await on.call('PUT queues/q');
    await on.pass(1_000);
    expect(await on.call('GET queues/q')).toMatchObject({ ready: 1 });
  });

  test('SC3: a schedule that runs once waits for its destination, for as long as it is late', async ({
    api,
    on,
  }) => {
    await on.call('PUT queues/q');
    await on.set({ stream: null, queue: 'q', delay: '1s' });
    await on.call('DELETE queues/q');
    await on.pass(10 * MINUTE);
    await on.call('PUT queues/q');
    await on.pass(9 * MINUTE);
    expect(await on.get()).toMatchObject({ state: 'failing' });
    await on.pass(MINUTE);
    expect(await on.call('GET queues/q')).toMatchObject({ ready: 1 });
    expect([(await on.get()).state, api.warnings]).toEqual(['finished', []]);
  });

  test('SC3: a damaged destination postpones only its own schedule', async ({ api, on }) => {
    await on.call('POST exchanges/amq.fanout/bindings', {
      destination_type: 'stream',
      destination: 's',
    });
    await on.set({ stream: null, exchange: 'amq.fanout', at: START_MS + 1 });
    await on.set({ at: START_MS + 2 }, 'other');
    const load = vi
      .spyOn(api.components.exchanges, 'load')
      .mockRejectedValue(corruptError('broken'));
    await on.pass(2);
    expect(await on.get()).toMatchObject({ state: 'failing', error: 'broken' });
    expect(await on.run()).toMatchObject({ done: 0 });
    load.mockRestore();
    await on.pass(MINUTE);
    expect(await on.times()).toEqual([2, 1]);
  });

  test('SC3: a change that gives up a postponed occurrence reports the drop', async ({
    api,
    on,
  }) => {
    const names = ['redirected', 'moved', 'deleted'];
    const at = START_MS + 1;
    for (const name of names) await on.set({ stream: null, exchange: 'amq.fanout', at }, name);
    vi.spyOn(api.components.exchanges, 'load').mockRejectedValue(corruptError('broken'));
    await on.pass(1);
    await on.set({ at }, 'redirected');
    await on.set({ at: at + DAY }, 'moved');
    await on.call('DELETE schedules/deleted');
    await on.pass(0);
    expect(await on.times()).toEqual([1]);
    expect(api.warnings).toMatchObject(
      names.slice(1).map((schedule) => ({ event: 'messages_dropped', schedule })),
    );
  });

  test('SC1: lists in pages', async ({ on }) => {
    for (const name of ['a', 'b%201', 'b%202', 'c']) await on.set({ every: '1s' }, name);
    expect(await on.call('GET schedules?prefix=b&limit=1')).toMatchObject({
      items: [{ name: 'b 1' }],
      has_more: true,
    });
    expect(await on.call('GET schedules?prefix=b&start_after=b%201')).toMatchObject({
      items: [{ name: 'b 2' }],
      has_more: false,
    });
    await on.pass(1_000);
    expect(await on.times()).toHaveLength(4);
  });
});

test.for([
  ['every', { every: 999 }],
  ['at', {}],
  ['at', { at: 1_800_000_000 }],
  ['at', { at: '2099-01-01T00:00:00Z' }],
  ['cron', { every: '1s', cron: '@daily' }],
  ...['61 * * * *', '* * *', '0 0 30 2 *', '0 12 * * ? *', '@reboot'].map((cron) => [
    'cron',
    { cron },
  ]),
  ...['Berlin', 'BST'].map((timezone) => ['timezone', { cron: '@daily', timezone }]),
  ['timezone', { every: '1D', timezone: 'UTC' }],
  ['queue', { every: '1s', queue: 'q' }],
  ['exchange', { every: '1s', stream: null, exchange: 'amq.default' }],
  ['message', { every: '1s', message: undefined }],
  ['message', { every: '1s', message: { text: 'a'.repeat(262_145) } }],
  ['message.delay_ms', { every: '1s', message: { text: 'a', delay_ms: 1 } }],
  ['message.publishing_id', { every: '1s', message: { text: 'a', publishing_id: 1 } }],
  [undefined, { every: '1s', stream: 'missing' }],
])(
  'SC1: a mistake in %s is named, and leaves the schedule as it was (%#)',
  async ([field, fields], { on }) => {
    await on.set({ every: '1h' });
    expect(await on.set(fields)).toMatchObject(field ? { field } : { code: 'stream_not_found' });
    expect(await on.get()).toMatchObject({ every: '1h' });
  },
);

test('SC1: another spelling is stored in its short form, and repeating it writes nothing', async ({
  api,
  on,
}) => {
  const cron = '0 22-6 * november-February Friday-Monday';
  const stored = '0 22-23,0-6 * NOV-DEC,JAN-FEB FRI-SAT,SUN-MON';
  expect(await on.set({ cron })).toMatchObject({ status: 201, cron: stored });
  const save = vi.spyOn(api.components.schedules, 'save');
  for (const again of [cron, stored])
    expect(await on.set({ cron: again })).toMatchObject({ status: 200 });
  expect(save).not.toHaveBeenCalled();
});

test.for([
  ['cron', '0 9 ? * 2'],
  ['every', '1M'],
])(
  'SC4: each declaration of %s %s gets a warning, and keeps its times',
  async ([field, value], { on }) => {
    const warnings = [{ code: 'timing_ambiguous', field }];
    const { next, ...first } = await on.set({ [field]: value });
    expect(first).toMatchObject({ [field]: value, warnings });
    await on.pass(MINUTE);
    expect(await on.set({ [field]: value })).toMatchObject({ next, warnings });
  },
);

test('SC5: a change needs the permissions of the old and the new publish', async ({ api, on }) => {
  await on.call('PUT queues/q');
  await on.set({ every: '1s' }, 'job');
  await requireTokens(api);
  const set = async (scope, fields, name?) =>
    (await on.set({ at: START_MS + DAY, ...fields }, name, await bearer(scope))).status;
  const call = async (scope, line, body?) => await on.call(line, body, await bearer(scope));
  const toQueue = { stream: null, queue: 'q' };
  const keyed = (routing_key, headers?) => ({
    stream: null,
    exchange: 'amq.topic',
    message: { text: '', routing_key, headers },
  });
  expect([await set('write:*/s', {}), await set('write:*/amq.topic/a', keyed('a'), 'k')]).toEqual([
    201, 201,
  ]);
  expect([
    await set('read:*/s configure:*/s', {}, 'new'),
    await set('write:*/s', { at: null, every: '1s' }),
    await set('write:*/s', {}, 'job'),
    await set('write:*/q', toQueue),
    await set(
      'write:*/q',
      { ...toQueue, message: { text: '', headers: { 'x-dead-letter-exchange': 'x' } } },
      'new',
    ),
    await set('write:*/amq.topic/a', keyed('a', { BCC: ['b'] }), 'k'),
    await set('write:*/amq.topic/b', keyed('b'), 'k'),
    (await call('write:*/s', 'DELETE schedules/job')).status,
    (await call('write:*/s', 'PATCH schedules/job', { paused: true })).status,
    (await call('write:*/s', 'GET schedules/n')).status,
  ]).toEqual(Array(10).fill(403));
  expect(JSON.stringify(await call('write:*/q', 'DELETE schedules/k'))).not.toContain('amq.topic');
  expect(await set('write:*/q write:*/s', toQueue)).toBe(200);
  expect((await call('read:*/q', 'GET schedules')).items).toMatchObject([{ name: 'n' }]);
  expect(
    await call('write:*/s configure:*/s', 'PATCH schedules/job', { paused: true }),
  ).not.toHaveProperty('message');
});

test('SC5: only a caller who may change a schedule sees its blind copies', async ({ api, on }) => {
  const message = { text: '', routing_key: 'a', headers: { BCC: ['b'] } };
  const set = await on.set({ stream: null, exchange: 'amq.topic', at: START_MS + DAY, message });
  await requireTokens(api);
  const shownTo = async (scope) =>
    (await on.call('GET schedules/n', undefined, await bearer(scope))).message.headers?.BCC;

  expect(set.message.headers).toEqual(message.headers);
  expect(await shownTo('read:*/amq.topic write:*/amq.topic')).toEqual(['b']);
  expect(await shownTo('read:*/amq.topic write:*/amq.topic/a')).toBeUndefined();
  expect(await shownTo('read:*/amq.topic')).toBeUndefined();
});

test('SC6: an export can be imported again, with its message byte for byte', async ({
  api,
  on,
}) => {
  const json = '{"id":12345678901234567890}';
  const document = (queue) =>
    `{"queues":[{"name":"q"}],"schedules":[{"name":"n","queue":"${queue}","every":"1h","message":{"json":${json},"headers":{"BCC":["b"]}}}]}`;
  expect(await on.call('POST definitions', document('typo'))).toMatchObject({
    field: 'schedules[0].queue',
  });
  expect((await on.call('POST definitions', document('q'))).changes).toMatchObject([
    { name: 'q' },
    { section: 'schedules', action: 'create' },
  ]);
  const { text } = await api.call('GET /v1/definitions');
  expect(text).toContain(json);
  expect((await on.call('POST definitions', text)).changes).toEqual([]);
  expect((await on.call('POST definitions', text.replace('890', '891'))).changes).toMatchObject([
    { after: { message: '(new)' } },
  ]);
});

test.for(['', '?dry_run=true'])(
  'SC6: the import%s warns of timings and kept pauses',
  async (query, { on }) => {
    const entry = (name, fields) => ({ name, stream: 's', message: MESSAGE, ...fields });
    for (const name of ['a', 'b']) await on.set({ every: '1h', paused: true }, name);
    const schedules = [
      entry('a', { every: '1h' }),
      entry('b', { every: '1M', paused: true }),
      entry('c', { cron: '0 9 ? * 2' }),
    ];
    expect((await on.call(`POST definitions${query}`, { schedules })).warnings).toMatchObject([
      { code: 'timing_ambiguous', field: 'schedules[1].every' },
      { code: 'timing_ambiguous', field: 'schedules[2].cron' },
      { code: 'still_paused', field: 'schedules[0].paused' },
    ]);
  },
);

test('SC6: an import resumes a paused schedule only if it says so', async ({ on }) => {
  const apply = (fields?) =>
    on.call('POST definitions', {
      schedules: [{ name: 'n', stream: 's', every: '1h', message: MESSAGE, ...fields }],
    });
  await apply();
  await on.call('PATCH schedules/n', { paused: true });
  expect((await apply()).changes).toEqual([]);
  await apply({ every: '2h' });
  expect(await on.get()).toMatchObject({ state: 'paused', every: '2h' });
  await apply({ paused: false });
  expect(await on.get()).toMatchObject({ state: 'active' });
});

test.for([
  ['streams/t', {}],
  ['queues/q', {}],
  ['exchanges/x', { type: 'fanout', delayed: true }],
])(
  'L3: a delayed duplicate in %s gets a warning that names schedules',
  async ([path, settings], { on }) => {
    await on.call(`PUT ${path}`, { ...settings, ...DEDUPLICATED });
    const publish = (delay_ms?) =>
      on.call(`POST ${path}/messages`, { messages: [{ ...MESSAGE, delay_ms }] });
    expect(await publish(1_000)).not.toHaveProperty('warnings');
    expect(await publish()).not.toHaveProperty('warnings');
    expect((await publish(5)).warnings).toMatchObject([
      { code: 'delayed_duplicate', message: expect.stringContaining('schedules') },
    ]);
  },
);
