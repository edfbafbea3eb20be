/** A queue or group whose messages have keys, behind the same steps. */
import { onTestFinished } from 'vitest';
import { createApi } from '../api.ts';
import { ok } from '../queues/queue-steps.ts';

const PATHS = {
  queue: { source: '/v1/queues/jobs', path: '/v1/queues/jobs' },
  group: { source: '/v1/streams/jobs', path: '/v1/streams/jobs/groups/g' },
};

export const FAIR = { fairness: 'key' };

/** `count` keys, cycling through those given. */
export const cycle = (keys, count) =>
  Array.from({ length: count }, (_, at) => keys[at % keys.length]);
export const distinct = (count) => Array.from({ length: count }, (_, at) => `key${at}`);
export const offsetsIn = ({ messages }) => messages.map(({ offset }) => offset);
export const keysIn = ({ messages }) => messages.map(({ key }) => key ?? '-').join('');

export async function withTenants({ kind, ...options }, settings) {
  const api = createApi(options);
  onTestFinished(() => api.close());
  const { source, path } = PATHS[kind];
  if (kind === 'group') await ok(api, `PUT ${source}`);
  await ok(api, `PUT ${path}`, settings);
  const post = (action, body = {}) => ok(api, `POST ${path}/${action}`, body);
  const receive = (max = 1, fields = {}) => post('receive', { max, ...fields });
  /** Receives and acknowledges. */
  async function finish(max = 1) {
    const received = await receive(max);
    if (received.claim) await post('ack', { claim: received.claim });
    return received;
  }
  return {
    api,
    source,
    path,
    post,
    receive,
    finish,
    describe: () => ok(api, `GET ${path}`),
    change: (body) => api.call(`PATCH ${path}`, { body }),
    /** Takes a key or a message for each one. */
    async publish(keys) {
      const all = [...keys].map((key) => ({
        text: 'm',
        ...(typeof key === 'string' ? { key } : key),
      }));
      while (all.length > 0)
        await ok(api, `POST ${source}/messages`, { messages: all.splice(0, 1_000) });
    },
    /** The keys of the next single messages. */
    async turns(count) {
      let keys = '';
      for (let turn = 0; turn < count; turn++) keys += keysIn(await finish());
      return keys;
    },
    /** The offsets of all remaining messages, in the order of their claims. */
    async drain(max = 100) {
      const offsets = [];
      for (let last = await finish(max); last.claim; last = await finish(max))
        offsets.push(...offsetsIn(last));
      return offsets;
    },
  };
}
