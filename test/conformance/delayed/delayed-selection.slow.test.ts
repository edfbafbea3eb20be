/** Bounded scans and cancellations of a selection, in both stores. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { createApi } from '../../support/api.ts';
import { passMs } from '../../support/delayed-steps.ts';
import {
  countsIn,
  declareExchange,
  declareStreams,
} from '../../support/exchanges/routing-steps.ts';
import { range } from '../../support/read/read-steps.ts';

const HOUR_MS = 3_600_000;

async function open(store) {
  const api = createApi({ store });
  onTestFinished(api.close);
  await declareStreams(api, 'mail', 'other');
  const warnings = [];
  const hooks = { after: async (_line, _body) => {} };
  const client = connect({
    url: 'http://localhost',
    retry: { firstMs: 1 },
    onWarning: (text) => warnings.push(text),
    async fetch(url, { method, headers, body }) {
      const line = `${method} ${String(url).replace('http://localhost', '')}`;
      const response = await api.open(line, { headers, body });
      await hooks.after(line, body && Buffer.from(body).toString());
      return response;
    },
  });
  /** One request, a millisecond after the previous one. Each message has its own due time. */
  async function delay(path, count, firstMs = HOUR_MS) {
    await api.clock.advance(1);
    const messages = range(0, count).map((at) => ({
      text: 'm',
      key: `${at}`,
      delay_ms: firstMs + at,
    }));
    const { held = [] } = (
      await api.call(`POST /v1/${path}/messages`, { body: { messages } })
    ).json();
    return held.map(({ id, due }) => ({ id, due, accepted: api.clock.nowMs() }));
  }
  const listed = (selection) => Array.fromAsync(client.delayed.list(selection), ({ id }) => id);
  const cancel = async (body) =>
    (await api.call('POST /v1/delayed-selection/cancel', { body })).json();
  return { api, client, delay, listed, cancel, warnings, hooks };
}

const idsOf = (messages) => messages.map(({ id }) => id).sort();

describe.each(['embedded', 'aws'])('on the %s store', (store) => {
  test.each([
    [
      'accepted from',
      ({ accepted }) => [{ acceptedFrom: accepted }, (one) => one.accepted >= accepted],
    ],
    [
      'accepted until',
      ({ accepted }) => [{ acceptedUntil: new Date(accepted) }, (one) => one.accepted < accepted],
    ],
    ['due from', ({ due }) => [{ dueFrom: new Date(due).toISOString() }, (one) => one.due >= due]],
    [
      'due within',
      ({ due }) => [
        { dueFrom: due - 3, dueUntil: due },
        (one) => one.due >= due - 3 && one.due < due,
      ],
    ],
  ])(
    'L21 L23: a list and a count preview the cancellation of what is %s a time',
    async (_, select) => {
      const { api, client, delay, listed } = await open(store);
      const all = [];
      for (const count of [20, 120, 120, 20]) all.push(...(await delay('streams/mail', count)));
      await delay('streams/other', 120);
      const [ranges, isSelected] = select(all[150]);
      const selection = { stream: 'mail', ...ranges };
      const expected = idsOf(all.filter(isSelected));

      expect(await listed(selection)).toEqual(expected);
      expect(await listed({ ...selection, limit: 3 })).toEqual(expected.slice(0, 3));
      expect(await client.delayed.count(selection)).toBe(expected.length);
      expect(await client.delayed.cancelMany(selection)).toMatchObject({
        cancelled: expected.length,
        delivering: 0,
        lower_bound: false,
      });

      expect(api.components.metrics.cancelledMessages.value()).toBe(expected.length);
      expect(await listed({ stream: 'mail' })).toEqual(
        idsOf(all.filter((one) => !isSelected(one))),
      );
      await passMs(api, 2 * HOUR_MS);
      expect(await countsIn(api, 'mail', 'other')).toEqual([all.length - expected.length, 120]);
    },
  );

  test('L21: selects a queue, an exchange, and all partitions of a super stream', async () => {
    const { api, client, delay } = await open(store);
    await client.queue('jobs').declare();
    await declareExchange(api, 'later', { type: 'fanout', delayed: true });
    await client.superStream('mail').declare({ partitions: 5 });
    for (const path of ['queues/jobs', 'exchanges/later', 'super-streams/mail', 'streams/mail'])
      await delay(path, 30);

    for (const target of [{ queue: 'jobs' }, { exchange: 'later' }, { superStream: 'mail' }]) {
      expect(await client.delayed.count(target)).toBe(30);
      expect(await client.delayed.cancelMany({ ...target, all: true })).toMatchObject({
        cancelled: 30,
      });
    }
    expect(await client.delayed.count()).toBe(30);
    await client.stream('mail').delete();
    expect(await client.delayed.count()).toBe(0);
  });

  test('L22 L24: a large selection takes several parts, and a look gives a lower bound', async () => {
    const { api, client, delay, listed } = await open(store);
    const all = [];
    for (const count of [...Array(12).fill(99), 8_000, 8_000, 8_000])
      all.push(...(await delay('streams/mail', count)));

    const look = await client.delayed.look({ stream: 'mail' });
    expect(look).toEqual({ count: expect.any(Number), complete: false });
    expect(look.count).toBeLessThan(all.length);
    const { cursor } = (await api.call('GET /v1/delayed-selection')).json();
    expect(Buffer.from(cursor, 'base64url').toString()).not.toMatch(/[0-9a-f]{25}/);
    expect(
      (await api.call(`GET /v1/delayed-selection?stream=mail&cursor=${cursor}`)).json(),
    ).toMatchObject({ status: 400, field: 'cursor' });
    expect([await client.delayed.count(), await client.delayed.count({ stream: 'mail' })]).toEqual([
      all.length,
      all.length,
    ]);
    expect(await listed({ stream: 'mail' })).toEqual(idsOf(all));
  }, 60_000);

  test('L22: a short list passes the messages of a deleted stream in bounded requests', async () => {
    const { client, delay, listed } = await open(store);
    await delay('streams/other', 50);
    const later = await delay('streams/mail', 5, 2 * HOUR_MS);
    await client.stream('other').delete();

    expect(await client.delayed.search({ limit: 2, maxRequests: 1 })).toMatchObject({
      complete: false,
    });
    expect(await listed({ limit: 2, count: true })).toEqual(idsOf(later).slice(0, 2));
    expect(await client.delayed.count({ limit: 2, startAfter: 'ff' })).toBe(5);
  });

  test('L22: a scan of a super stream continues in a later partition', async () => {
    const { client, delay, listed } = await open(store);
    await client.superStream('parts').declare({ partitions: 4 });
    await delay('super-streams/parts', 6_100);

    const ids = await listed({ superStream: 'parts' });

    expect([ids.length, new Set(ids).size]).toEqual([6_100, 6_100]);
  });

  test('L23: concurrent runs count each message once', async () => {
    const { api, delay } = await open(store);
    await delay('streams/mail', 5);
    const run = () => api.components.timers.cancelSelected({ selection: { accepted: {} } });

    const [first, second] = await Promise.all([run(), run()]);

    expect([
      first.cancelled + second.cancelled,
      first.missed.length + second.missed.length,
    ]).toEqual([5, 5]);
  });

  test('L23: the cursor alone spares what is accepted after the first request', async () => {
    const { delay, listed, cancel } = await open(store);
    for (const count of [40, 5_100]) await delay('streams/mail', count);
    const parts = [await cancel({ stream: 'mail', all: true })];
    const late = await delay('streams/mail', 3, 2 * HOUR_MS);

    parts.push(await cancel({ stream: 'mail', all: true, cursor: parts[0].cursor }));

    expect(parts.map(({ has_more }) => has_more)).toEqual([true, false]);
    expect(parts[0].cancelled + parts[1].cancelled).toBe(5_140);
    expect(await listed({ stream: 'mail' })).toEqual(idsOf(late));
  });

  test('L23: after a lost response, the client spares later messages and reports a lower bound', async () => {
    const { client, delay, listed, hooks } = await open(store);
    await delay('streams/mail', 5);
    let late = null;
    hooks.after = async (line, body) => {
      if (!line.includes('cancel') || body.includes('dry_run') || late) return;
      late = await delay('streams/mail', 1);
      throw new TypeError('fetch failed');
    };

    expect(await client.delayed.cancelMany({ stream: 'mail', all: true })).toMatchObject({
      cancelled: 0,
      lower_bound: true,
    });
    expect(await listed({})).toEqual(idsOf(late));
  });
});

test.each([
  [{ all: true }, { field: 'stream' }],
  [{ stream: 'mail', exchange: 'e', all: true }, { field: 'exchange' }],
  [{ stream: 'mail' }, { field: 'all' }],
  [{ stream: 'mail', all: false }, { field: 'all' }],
  [{ stream: 'mail', due_from: null, due_until: 2e12 }, { field: 'due_from' }],
  [{ stream: 'mail', all: true, due_from: '2020-01-01T00:00Z' }, { field: 'all' }],
  [{ stream: 'mail', due_from: '2020-01-01 09:00' }, { field: 'due_from' }],
  [{ stream: 'mail', accepted_from: '' }, { field: 'accepted_from' }],
  [{ stream: 'mail', accepted_from: 1_700_000_000 }, { field: 'accepted_from' }],
  [{ stream: 'mail', accepted_from: '2999-01-01T00:00Z' }, { field: 'accepted_from' }],
  [{ stream: 'mail', due_until: 1_700_000_000_000_000 }, { field: 'due_until' }],
  [{ stream: 'mail', due_from: 2e12, due_until: 2e12 }, { field: 'due_until' }],
  [{ stream: 'mail', all: true, cursor: 'x' }, { field: 'cursor' }],
  [{ queue: 'mial', all: true }, { code: 'queue_not_found' }],
  [{ stream: 'mail', all: true, dry_run: true }, { cancelled: 0 }],
])('L21 L23: %j cancels nothing, and gets %j', async (body, response) => {
  const { client, delay, cancel } = await open();
  await delay('streams/mail', 1);
  expect(await cancel(body)).toMatchObject(response);
  expect(await client.delayed.count()).toBe(1);
});

test('L21: the client refuses an invalid date instead of dropping its bound', async () => {
  const { client } = await open();
  const selection = { stream: 'mail', acceptedFrom: new Date('x'), dueFrom: 2e12 };
  await expect(client.delayed.cancelMany(selection)).rejects.toThrow(
    'accepted_from is not a valid time',
  );
});

test.each(['stream', 'queue'])(
  'L24: the purge of a %s warns of its delayed messages, also if the look fails',
  async (kind) => {
    const { api, client, delay, warnings } = await open();
    const destination = client[kind]('my jobs');
    await destination.declare();
    await destination.purge();
    await delay(`${kind}s/my%20jobs`, 2);
    await destination.purge();
    api.components.timers.scan = () => Promise.reject(unavailableError('down'));
    await destination.purge();

    const command = `which will still arrive; to cancel them, run: varve delayed cancel --${kind} 'my jobs' --all`;
    expect(warnings).toEqual(
      ['2', 'not counted'].map(
        (figure) => `a purge leaves delayed messages (${figure}), ${command}`,
      ),
    );
  },
);

test.each(['/v1/delayed', '/v1/delayed-selection'])(
  'L25: %s warns of a name that it does not know',
  async (path) => {
    const { api, client } = await open();
    await client.superStream('parts').declare({ partitions: 2 });
    const warningsFor = async (query) => (await api.call(`GET ${path}?${query}`)).json().warnings;

    expect(await warningsFor('stream=mail')).toBeUndefined();
    for (const field of ['stream', 'queue', 'exchange'])
      expect(await warningsFor(`${field}=mial`)).toMatchObject([{ code: 'unknown_name', field }]);
    expect((await warningsFor('stream=parts'))[0].message).toContain('--super-stream');
    await client.superStream('mail').declare({ partitions: 2 });
    expect(await warningsFor('stream=mail')).toMatchObject([{ code: 'ambiguous_name' }]);
  },
);
