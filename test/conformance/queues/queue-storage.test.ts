/** What a queue shows about the messages that it stores or can no longer deliver. */
import { describe, expect, onTestFinished } from 'vitest';
import { corruptError } from '../../../lib/ports/store-error.ts';
import { createApi } from '../../support/api.ts';
import { passMs } from '../../support/delayed-steps.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';
import { metricValue } from '../../support/http/metric-values.ts';
import { elapse, newQueue, ok } from '../../support/queues/queue-steps.ts';

describe.each(STORES)('a queue, in %s', (store) => {
  const test = groupTest(store);

  test('Q10: shows the bytes that one unsettled message retains, and its age', async ({ api }) => {
    const queue = await newQueue(api, 'q');
    await queue.publish('stuck');
    const { claim } = await queue.receive({ lease: '1h' });
    await queue.publish('x'.repeat(10_000));
    await queue.post('ack', { claim: (await queue.receive()).claim });
    await elapse(api, 90_000);

    expect(await queue.describe()).toMatchObject({
      depth: 1,
      retained_bytes: 10_005,
      oldest_age_ms: 90_000,
    });
    expect(await metricValue(api, 'varve_queue_retained_bytes{queue="q"}')).toBe(10_005);
    expect(await metricValue(api, 'varve_queue_oldest_seconds{queue="q"}')).toBe(90);
    await queue.post('ack', { claim });
    await elapse(api, 60_000);
    expect(await queue.describe()).toMatchObject({ retained_bytes: 0, oldest_age_ms: 0 });
  });

  test('Q7: reports the messages that it has when it expires', async ({ api }) => {
    await newQueue(api, 'empty', { expires: '1m' });
    await (await newQueue(api, 'q', { expires: '1m' })).publish('a', 'b');
    await elapse(api, 61_000);
    expect(api.warnings).toEqual([
      { event: 'messages_dropped', reason: 'queue_expired', count: 2, queue: 'q' },
    ]);
  });

  test('L7 M7: counts a duplicate that a delayed exchange releases into it', async ({ api }) => {
    const queue = await newQueue(api, 'q', { deduplication: {} });
    await ok(api, 'PUT /v1/exchanges/x', { type: 'fanout', delayed: true });
    await ok(api, 'POST /v1/exchanges/x/bindings', { destination_type: 'queue', destination: 'q' });
    const message = { text: 'm', delay_ms: 1, headers: { 'x-deduplication-header': 'same' } };
    await ok(api, 'POST /v1/exchanges/x/messages', { messages: [message, message] });
    await passMs(api, 1);
    expect(await queue.texts()).toEqual(['m']);
    expect(await metricValue(api, 'varve_deduplicated_messages_total')).toBe(1);
  });

  test('Q11: is described while its messages are damaged', async () => {
    let isDamaged = false;
    const wrapLog = (log) => ({
      ...log,
      readChunks: (range) =>
        isDamaged ? Promise.reject(corruptError('bad checksum')) : log.readChunks(range),
    });
    const api = createApi({ store, wrapLog });
    onTestFinished(() => api.close());
    const queue = await newQueue(api, 'q', { message_ttl: '1s' });
    await queue.publish('a', 'b');
    isDamaged = true;
    await api.clock.advance(1_000);

    expect(await queue.describe()).toMatchObject({
      depth: 2,
      oldest: null,
      warnings: [{ code: 'corrupt_data', message: expect.stringContaining('bad checksum') }],
    });
    expect(await metricValue(api, 'varve_queue_ready{queue="q"}')).toBe(2);
    expect(await api.call('PUT /v1/queues/q')).toMatchObject({ status: 200 });
  });
});
