/** The operations that an application is most likely to repeat. Each prepares its data, and returns the call with a number. */
import type { Client } from '../../../lib/client/connect.ts';
import { Nack } from '../../../lib/client/work/nack.ts';
import { range } from '../../support/read/read-steps.ts';
import { BENCH_SIZE } from './bench-size.ts';

const MESSAGE = { text: 'x'.repeat(256) };
const BINDINGS = Math.ceil(2_000 * BENCH_SIZE);
const DESTINATIONS = 20;
const DELAYED_BATCH = 1_000;
const ENTITIES = 200;

export interface Setting {
  /** Takes no time or capacity. */
  readonly admin: Client;
  /** Does not retry. */
  readonly client: Client;
  /** Has the default retries. */
  readonly worker: Client;
  /** No call has this number or a higher one. */
  readonly callsMax: number;
  /** Ends the run. */
  readonly signal: AbortSignal;
}

export type Operation = (setting: Setting) => Promise<(number: number) => Promise<unknown>>;

export const OPERATIONS: Readonly<Record<string, Operation>> = {
  async 'set, move and delete a schedule'({ admin, client }) {
    await admin.stream('s').declare();
    return async (number) => {
      const schedule = client.stream('s').schedule(`remind-${number}`);
      await schedule.set({ delay: '1D', message: MESSAGE });
      await schedule.set({ delay: '2D', message: MESSAGE });
      await schedule.delete();
    };
  },
  async 'set a schedule that is due in 3 s'({ admin, client }) {
    await admin.stream('s').declare();
    return (number) =>
      client.stream('s').schedule(`remind-${number}`).set({ delay: '3s', message: MESSAGE });
  },
  async 'create a stream by a publish, and delete it'({ client }) {
    return async (number) => {
      await client.stream(`chat-${number}`).publish(MESSAGE, { create: true });
      await client.stream(`chat-${number}`).delete();
    };
  },
  async 'create and delete a queue'({ client }) {
    return async (number) => {
      await client.queue(`replies-${number}`).declare();
      await client.queue(`replies-${number}`).delete();
    };
  },
  async 'create and delete a group'({ admin, client }) {
    await admin.stream('s').declare();
    return async (number) => {
      await client.stream('s').group(`g-${number}`).declare();
      await client.stream('s').group(`g-${number}`).delete();
    };
  },
  async 'bind, publish and unbind beside 2,000 bindings'({ admin, client }) {
    const exchange = await declareLargeExchange(admin, client);
    return async (number) => {
      const binding = await exchange.bind(BINDINGS + number);
      await exchange.publish(BINDINGS + number);
      await client.exchange('x').unbind(binding);
    };
  },
  async "store a new consumer's offset"({ admin, client }) {
    await admin.stream('s').publish(MESSAGE, { create: true });
    return (number) => client.consumer({ stream: 's', name: `reader-${number}` }).ack(0);
  },
  async 'cancel a delayed message of a batch'({ admin, client, callsMax }) {
    await admin.stream('s').declare();
    const batch = range(0, DELAYED_BATCH).map(() => ({ text: 'x', delay: '7D' }));
    const held = [];
    while (held.length < callsMax) held.push(...(await admin.stream('s').publish(batch)).held);
    return (number) => client.delayed.cancel(held[number].id);
  },
  async 'read an entity by its key, and append'({ admin, client }) {
    await admin.stream('s').declare();
    return async (number) => {
      const key = `entity-${number % ENTITIES}`;
      await Array.fromAsync(client.stream('s').read({ from: 'first', key }));
      await client.stream('s').publish({ ...MESSAGE, key });
    };
  },
  async 'publish a job that is dead-lettered'({ admin, client, worker, signal }) {
    await admin.queue('dead').declare();
    await admin.queue('jobs').declare({ deadLetterQueue: 'dead' });
    const refuse = ({ offset }) => {
      throw new Nack(`the supplier refused order ${offset}`, { terminal: true });
    };
    void worker.queue('jobs').work(refuse, { concurrency: 20, signal, onFailure() {} });
    return () => client.queue('jobs').publish(MESSAGE);
  },
};

/** The topic exchange `x`, with a binding for each user. The result's methods take a user's number, and use `client`. */
export async function declareLargeExchange(admin: Client, client: Client) {
  const bindingOf = (user: number) => ({
    destination: `inbox-${user % DESTINATIONS}`,
    destinationType: 'stream',
    routingKey: `user.${user}`,
  });
  await admin.exchange('x').declare({ type: 'topic' });
  for (const at of range(0, DESTINATIONS)) await admin.stream(`inbox-${at}`).declare();
  const bindings = [];
  for (const user of range(0, BINDINGS))
    bindings.push(await admin.exchange('x').bind(bindingOf(user)));
  return {
    bindings,
    bind: (user: number) => client.exchange('x').bind(bindingOf(user)),
    publish: (user: number) =>
      client.exchange('x').publish({ ...MESSAGE, routingKey: `user.${user}` }),
  };
}
