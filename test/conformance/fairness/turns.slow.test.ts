import { describe, expect, test } from 'vitest';
import { fileInProcess } from '../../support/api-test.ts';
import { cycle, FAIR, offsetsIn, withTenants } from '../../support/groups/tenant-steps.ts';
import { elapse } from '../../support/queues/queue-steps.ts';

fileInProcess('its hand on the clock');

describe.each([
  { store: 'embedded', kind: 'queue' },
  { store: 'aws', kind: 'group' },
])('a $kind on the $store store', (subject) => {
  test('K2: a batch fits in a response, and a large message does not shrink later batches', async () => {
    const { publish, finish } = await withTenants(subject, FAIR);
    await publish(cycle('a', 50));
    for (let count = 0; count < 10; count++) await publish([{ key: 'a', text: 'x'.repeat(1e6) }]);

    expect((await finish(50)).messages).toHaveLength(50);
    expect((await finish(50)).messages.length).toBeLessThan(9);
  });

  test('K4: a released message does not wait behind the retries of another key', async () => {
    const settings = { max_in_flight_per_key: 2, backoff: { base: '1s' } };
    const { api, publish, receive, post } = await withTenants(subject, settings);
    await publish(cycle('x', 80));
    for (let count = 0; count < 80; count++) await post('nack', { claim: (await receive()).claim });
    await elapse(api, 1_000);
    await receive(2);
    await publish('aa');
    await post('release', { claim: (await receive(2)).claim, offsets: [80] });

    expect(offsetsIn(await receive())).toEqual([80]);
  });
});
