/** A stream that is held at over twice its limit says so, in its description, the log and a gauge. */
import { describe, expect } from 'vitest';
import { ack, declareGroup, nack, receive } from '../../support/groups/group-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { metricValue } from '../../support/http/metric-values.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { ok } from '../../support/queues/queue-steps.ts';
import { trim } from '../../support/read/read-steps.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const GAUGE = 'varve_stream_retention_held_seconds{stream="s"}';

async function publish(api, count) {
  const messages = Array.from({ length: count }, () => ({ text: 'x'.repeat(100) }));
  await ok(api, `POST ${STREAM}/messages`, { messages });
}

/** Each publish has its own segment. The group finishes every message but the first, which it postpones. */
async function holdFirst(api, settings, counts) {
  await createStream(api, { segment_max_bytes: 1, ...settings });
  await declareGroup(api, {});
  for (const count of counts) await publish(api, count);
  await nack(api, await receive(api, { max: 1 }), { delay: '1D' });
  await ack(api, await receive(api, { max: 100 }));
}

async function excessOf(api) {
  return (await ok(api, `GET ${STREAM}`)).retention.excess;
}

async function linesAfter(api, ms) {
  api.warnings.length = 0;
  await api.clock.advance(ms);
  await api.maintain();
  return api.warnings.filter(({ event }) => event === 'retention_held');
}

describe.each(STORES)('on the %s store', (store) => {
  const test = groupTest(store);

  test.for([
    { setting: 'max_length', limit: 3, twice: 6 },
    { setting: 'max_length_bytes', limit: 300, twice: 600 },
  ])('T43: $setting is in excess from the first message beyond twice', async (row, { api }) => {
    const { setting, limit, twice } = row;
    await holdFirst(api, { [setting]: limit }, [3, 3]);
    expect(await ok(api, `GET ${STREAM}`)).toMatchObject({ retention: { kept: 'held' } });
    expect(await excessOf(api)).toBeUndefined();

    await publish(api, 1);

    const until = api.clock.nowMs() + 24 * HOUR_MS;
    const why = `awaits a retry, due at ${new Date(until).toISOString()}`;
    expect(await excessOf(api)).toEqual({
      setting,
      limit,
      actual: (twice * 7) / 6,
      age_ms: 0,
      messages: [{ group: 'g', offset: 0, waits_for: 'retry', until, why }],
    });
  });

  test('T43: the limit that is exceeded furthest is named', async ({ api }) => {
    await holdFirst(api, { max_age: '1min', max_length: 2 }, [1, 5]);
    await api.clock.advance(2 * MINUTE_MS + 1);
    expect(await excessOf(api)).toMatchObject({ setting: 'max_length', actual: 6 });

    await api.clock.advance(2 * MINUTE_MS);
    expect(await excessOf(api)).toMatchObject({ setting: 'max_age', actual: 4 * MINUTE_MS + 1 });
  });

  test('T43: trimmed messages do not count', async ({ api }) => {
    await createStream(api, { segment_max_bytes: 1, max_length: 3 });
    await declareGroup(api, {});
    for (const count of [10, 3]) await publish(api, count);
    expect(await excessOf(api)).toMatchObject({ actual: 13 });

    await trim(api, 7);

    expect(await excessOf(api)).toBeUndefined();
  });

  test('T43 MO4: a large stream that no group holds is quiet', async ({ api }) => {
    await createStream(api, { segment_max_bytes: 1, max_length: 3 });
    await declareGroup(api, {});
    for (const count of [20, 2]) await publish(api, count);

    expect(await linesAfter(api, 2 * HOUR_MS)).toEqual([]);
    expect(await excessOf(api)).toBeUndefined();
    expect(await metricValue(api, GAUGE)).toBeUndefined();
  });

  test('MO4: the line repeats from an hour on, until the hold ends', async ({ api }) => {
    await holdFirst(api, { max_length_bytes: 200 }, [3, 2]);
    await api.clock.advance(HOUR_MS - 2 * MINUTE_MS);
    expect(await linesAfter(api, MINUTE_MS)).toEqual([]);

    const line = {
      event: 'retention_held',
      stream: 's',
      setting: 'max_length_bytes',
      limit: 200,
      actual: 500,
      group: 'g',
      offset: 0,
    };
    expect(await linesAfter(api, MINUTE_MS)).toEqual([{ ...line, held_seconds: 3_600 }]);
    expect(await linesAfter(api, MINUTE_MS)).toEqual([{ ...line, held_seconds: 3_660 }]);
    expect(await metricValue(api, GAUGE)).toBe(3_660);
    expect(await ok(api, `GET ${STREAM}`)).toMatchObject({ messages: 5 });

    await ok(api, `POST ${STREAM}/groups/g/retry`, {});
    await ack(api, await receive(api));
    expect(await linesAfter(api, MINUTE_MS)).toEqual([]);
    expect(await metricValue(api, GAUGE)).toBeUndefined();
  });

  test('MO4: a dead letter that is refused raises the gauge too', async ({ api }) => {
    await ok(api, 'PUT /v1/queues/dead', { max_length: 0, overflow: 'reject-publish' });
    await createStream(api, { segment_max_bytes: 1, max_length: 1 });
    await declareGroup(api, { dead_letter_queue: 'dead' });
    for (const count of [1, 2]) await publish(api, count);
    await nack(api, await receive(api, { max: 1 }), { terminal: true });
    await ack(api, await receive(api));

    expect(await linesAfter(api, HOUR_MS)).toHaveLength(1);
    expect(await metricValue(api, GAUGE)).toBe(3_600);
    expect((await excessOf(api)).messages).toMatchObject([
      { waits_for: 'dead_letter', refused_by: ['dead'] },
    ]);
  });
});
