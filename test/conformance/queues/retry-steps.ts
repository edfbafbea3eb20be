import { onTestFinished } from 'vitest';
import { type ApiOptions, createApi } from '../../support/api.ts';
import { newQueue, textsIn } from '../../support/queues/queue-steps.ts';

export async function queueWith(options: ApiOptions, settings: object) {
  const api = createApi(options);
  onTestFinished(() => api.close());
  const dead = await newQueue(api, 'dead');
  const queue = await newQueue(api, 'q', settings);
  /** Nacks the next message. Returns its text. */
  const fail = async (fields: object = {}) => {
    const received = await queue.receive({ max: 1 });
    if (received.claim) await queue.post('nack', { claim: received.claim, ...fields });
    return textsIn(received)[0];
  };
  return { api, queue, dead, fail };
}
