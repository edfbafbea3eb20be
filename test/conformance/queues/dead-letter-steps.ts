import type { Api } from '../../support/api.ts';
import { inProcess } from '../../support/api-test.ts';
import { deadTo, newQueue } from '../../support/queues/queue-steps.ts';

export const timed = inProcess('its hand on the clock');

export async function fullQueues(api: Api, count: number, targetOf: (n: number) => number) {
  const queues = [];
  for (let n = 0; n < count; n++) {
    const q = await newQueue(api, `q${n}`, { max_length: 1, ...deadTo(`q${targetOf(n)}`) });
    await q.publish(`m${n}`);
    queues.push(q);
  }
  return queues;
}
