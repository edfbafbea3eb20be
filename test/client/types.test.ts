/** `tsc` checks this file, so a wrong type fails `npm run check:static`. */
import { expect, expectTypeOf, test, vi } from 'vitest';
import * as z from 'zod';
import {
  connect,
  type Group,
  type Handler,
  type Message,
  type Queue,
} from '../../lib/client/connect.ts';

interface Order {
  readonly id: number;
}

const schema = z.object({ at: z.iso.date().transform((text) => new Date(text)) });

/** Never called. */
async function typedCalls(): Promise<void> {
  const varve = connect();
  const jobs = varve.queue<Order>('jobs');
  await jobs.publish({ json: { id: 1 }, delay: '10m' });
  // @ts-expect-error: the id is a number.
  await jobs.publish([{ json: { id: '1' } }]);
  await jobs.work((job) => expectTypeOf(job.json()).toEqualTypeOf<Order>());
  expectTypeOf((await jobs.receive())?.messages[0]?.json()).toEqualTypeOf<Order | undefined>();

  const dated = varve.queue('dated', { schema });
  await dated.publish({ json: { at: '2026-01-01' } });
  // @ts-expect-error: a publish takes the schema's input.
  await dated.publish({ json: { at: new Date() } });
  await dated.work((job) => expectTypeOf(job.json().at).toEqualTypeOf<Date>());
  for await (const { messages } of varve.group({ stream: 's', name: 'g', schema }).claims())
    expectTypeOf(messages[0]?.json().at).toEqualTypeOf<Date | undefined>();
  // @ts-expect-error: the date is missing.
  await varve.publisher({ stream: 's', schema }).publish({ json: {} });

  const orders = varve.stream<Order>('orders');
  expectTypeOf(orders.group('billing')).toEqualTypeOf<Group<Order>>();
  expectTypeOf(orders.group('billing', { schema })).toEqualTypeOf<Group<{ at: Date }>>();
  // @ts-expect-error: the id is missing.
  await orders.publisher({ name: 'till' }).publish({ json: {} });
  for await (const order of orders.read({ key: 'k' }))
    expectTypeOf(order.json()).toEqualTypeOf<Order>();

  // Code without type arguments stays valid.
  const handler: Handler = (message) => expectTypeOf(message.json()).toBeUnknown();
  const plain: Queue = jobs;
  await plain.work(handler);
  await jobs.work(handler);
  for await (const message of varve.follow({ stream: 's' })) {
    expectTypeOf(message).toEqualTypeOf<Message>();
    expectTypeOf(message.json<Order>()).toEqualTypeOf<Order>();
  }
}

test('LR12: connect() takes its URL from VARVE_URL', async () => {
  expectTypeOf(typedCalls).toBeFunction();
  vi.stubEnv('VARVE_URL', 'http://127.0.0.1:1/stage/');
  const fetch = vi.fn<typeof globalThis.fetch>(async () => Response.json({}));

  await connect({ fetch }).service.whoami();

  expect(fetch.mock.calls[0]?.[0]).toBe('http://127.0.0.1:1/stage/v1/whoami');
  expect(() => connect()).not.toThrow();
});
