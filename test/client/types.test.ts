/** `tsc` checks this file, so a wrong type fails `npm run check:static`. */
import { createServer } from 'node:http';
import fastify from 'fastify';
import { Hono } from 'hono';
import { expect, expectTypeOf, test, vi } from 'vitest';
import * as z from 'zod';
import {
  type Client,
  connect,
  type DeadSelection,
  type Group,
  type Handler,
  type Message,
  type Queue,
  type RedriveOptions,
  type RetryNowOptions,
  type Stream,
  type SuperStream,
} from '../../lib/client/connect.ts';
import { pushEvent } from '../../lib/testing/testing.ts';

interface Order {
  readonly id: number;
}

const schema = z.object({ at: z.iso.date().transform((text) => new Date(text)) });

/** Never called. Programs call a handler with their own context, and declare narrower ones. */
function calledHandlers(message: Parameters<Handler>[0], signal: AbortSignal): void {
  const reading: Handler = (_message, { group }) =>
    expectTypeOf(group).toEqualTypeOf<string | undefined>();
  const narrow: Handler = (_message, context: { signal: AbortSignal }) => context.signal.aborted;
  reading(message, { signal });
  narrow(message, { signal, group: 'billing' });
}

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

/** Never called. */
async function oneDefinition(varve: Client): Promise<void> {
  const days = varve.stream('days', { schema });
  const parts = varve.superStream('parts', { schema });
  const jobs = varve.queue('jobs', { schema });
  const good = { json: { at: '2026-01-01' } };
  const bad = { json: { at: 1 } };
  await Promise.all([days.publish(good), days.publisher().publish(good), parts.publish(good)]);
  // @ts-expect-error: the date is a text.
  await days.publish(bad);
  // @ts-expect-error: the date is a text.
  await days.publisher().publish(bad);
  // @ts-expect-error: the date is a text.
  await parts.publish(bad);

  await days.schedule('nightly').set({ every: '1d', message: good });
  // @ts-expect-error: the date is a text.
  await days.schedule('nightly').set({ every: '1d', message: bad });
  // @ts-expect-error: the date is a text.
  await jobs.schedule('nightly').set({ every: '1d', message: bad });

  pushEvent([good], { stream: days, group: 'g', ordering: 'key' });
  pushEvent(good, { stream: parts });
  pushEvent(good, { queue: jobs });
  // @ts-expect-error: the date is a text.
  pushEvent([bad], { stream: days });
  // @ts-expect-error: the date is a text.
  pushEvent(bad, { stream: parts });
  // @ts-expect-error: the date is a text.
  pushEvent(bad, { queue: jobs });

  await days.group('g').work((day) => expectTypeOf(day.json().at).toEqualTypeOf<Date>());
  for (const pages of [days.pages({ from: new Date() }), days.consume({ name: 'c' })])
    for await (const { messages } of pages)
      expectTypeOf(messages).toEqualTypeOf<Iterable<Message<{ at: Date }>>>();
  await parts.group('g').work((day) => expectTypeOf(day.json().at).toEqualTypeOf<Date>());
  for (const source of [days, parts, jobs, days.group('g')]) {
    source.handler((day) => expectTypeOf(day.json().at).toEqualTypeOf<Date>());
    source.webhook((day) => expectTypeOf(day.json().at).toEqualTypeOf<Date>(), { secret: '' });
  }
  const ofOrders: Handler<Order> = () => {};
  // @ts-expect-error: the handler takes another payload.
  days.handler(ofOrders);

  expectTypeOf(days).toExtend<Stream>();
  expectTypeOf(parts).toExtend<SuperStream>();
  for (const kind of ['stream', 'superStream', 'queue', 'exchange'] as const)
    await varve[kind]('a').delete();
  expectTypeOf(['a'].map(varve.stream)).toExtend<Stream[]>();
}

test('LR12: one definition types publishes, handlers, schedules and test events', () => {
  expectTypeOf(oneDefinition).toBeFunction();
});

/** Never called. */
async function declaredDescriptions(varve: Client): Promise<void> {
  const stream = varve.stream('s');
  await stream.declare({ ...(await stream.describe()), maxLength: 5 });
  const queue = varve.queue('q');
  await queue.declare(await queue.describe());
  await queue.push.set({ ...(await queue.push.describe()), concurrency: 3 });
  const group = stream.group('g');
  await group.declare({ ...(await group.describe()), lease: '1m' });
  await group.create(await group.info());
  const parts = varve.superStream('parts');
  await parts.declare(await parts.describe());
  const exchange = varve.exchange('x');
  await exchange.declare(await exchange.describe());
  await exchange.bind(await exchange.bind({ destination: 's' }));
  const schedule = varve.schedule('c');
  await schedule.set({ ...(await schedule.describe()), cron: '0 7 * * *' });
  // @ts-expect-error: the setting is misspelt.
  await queue.declare({ maxLenght: 5 });
  // @ts-expect-error: settings are not nested.
  await group.declare({ settings: {} });
}

/** Never called. A union of overloaded methods has only the signatures that its members share. */
async function declaredUnions(stream: Stream, queue: Queue, group: Group): Promise<void> {
  for (const one of [stream, queue, group]) await one.declare();
  for (const one of [stream, queue]) (await one.declare({ maxLength: 5 })).settings;
  for (const one of [queue, group]) await one.declare({ lease: '1m', deadLetterExchange: 'x' });
  for (const one of [stream, queue]) await one.declare({ idempotencyWindow: '1h' });
  for (const one of [queue, group]) await one.declare({ deadLetterQueue: 'dead' });
}

/** Never called. */
async function declaredLogs(log: Stream | SuperStream): Promise<void> {
  await log.declare({ maxAge: '7D' });
  await log.declare({ maxAge: '7D', partitions: 3 });
}

test('resources of several kinds can be declared by one call', () => {
  expectTypeOf(declaredLogs).toBeFunction();
  expectTypeOf(declaredUnions).toBeFunction();
});

test('LR14: a description is a valid argument of a declaration', () => {
  expectTypeOf(declaredDescriptions).toBeFunction();
});

test('LR12: connect() takes its URL from VARVE_URL', async () => {
  expectTypeOf(typedCalls).toBeFunction();
  expectTypeOf(calledHandlers).toBeFunction();
  vi.stubEnv('VARVE_URL', 'http://127.0.0.1:1/stage/');
  const fetch = vi.fn<typeof globalThis.fetch>(async () => Response.json({}));

  await connect({ fetch }).service.whoami();

  expect(fetch.mock.calls[0]?.[0]).toBe('http://127.0.0.1:1/stage/v1/whoami');
  expect(() => connect()).not.toThrow();
});

test('LR16: a webhook has the type of each framework’s handler', () => {
  const hook = connect()
    .queue('q')
    .webhook(() => {}, { secret: () => undefined });

  createServer(hook);
  fastify().post('/', hook);
  new Hono().post('/', (c) => hook(c.req.raw));
  expectTypeOf<Parameters<typeof hook>>().toEqualTypeOf<[Request]>();
  expectTypeOf(hook).toExtend<
    (request: Request, env: object, context: object) => Promise<Response>
  >();
  expectTypeOf((request: Request) => hook(request)).toExtend<typeof hook>();
});

test('one selection fits the repairs of groups and queues', () => {
  type GroupRepair = Parameters<Group['redrive' | 'discard']>[0];

  expectTypeOf<DeadSelection>().toExtend<RetryNowOptions & RedriveOptions>();
  expectTypeOf<RetryNowOptions | RedriveOptions>().toExtend<GroupRepair>();
  expectTypeOf((group: Group) =>
    group.redrive({ key: 'a', onProgress: (count) => count.toFixed() }),
  ).toBeFunction();
});
