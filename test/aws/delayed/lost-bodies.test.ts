/** Delayed messages whose body object has disappeared from the bucket. */
import { expect, onTestFinished, test } from 'vitest';
import { createComponents } from '../../../lib/services/create-components.ts';
import { createApi } from '../../support/api.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { passMs } from '../../support/delayed-steps.ts';
import { metricValues, ofFamily } from '../../support/http/metric-values.ts';
import { newQueue, ok } from '../../support/queues/queue-steps.ts';

const HOUR_MS = 3_600_000;

test.each(['queues/q', 'exchanges/x'])(
  'L14: a message to %s is counted as lost, and the others are released',
  async (target) => {
    const [api, aws] = [createApi({ store: 'aws' }), openMemoryAws()];
    onTestFinished(() => api.close());
    const { components } = api;
    const store = { ...components, ...aws };
    Object.assign(components, createComponents({ ...components, store, defer: setImmediate }));
    const queue = await newQueue(api, 'q');
    await ok(api, 'PUT /v1/exchanges/x', { type: 'fanout', delayed: true });
    await ok(api, 'POST /v1/exchanges/x/bindings', { destination_type: 'queue', destination: 'q' });
    for (const text of ['x'.repeat(5_000), 'small'])
      await ok(api, `POST /v1/${target}/messages`, { messages: [{ text, delay_ms: HOUR_MS }] });
    await aws.objects.deleteMany(aws.objects.names().filter((name) => name.includes('/h/')));

    await aws.clock.advance(HOUR_MS);
    await passMs(api, HOUR_MS);

    expect(await queue.texts()).toEqual(['small']);
    expect(ofFamily(await metricValues(api), 'varve_dropped_total')).toEqual({
      'reason="lost"': 1,
    });
    expect(api.warnings).toMatchObject([{ event: 'messages_dropped', reason: 'lost', count: 1 }]);
  },
);
