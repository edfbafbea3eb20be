/** An in-process AMQP listener over the test API, and steps that use amqplib. */
import { setImmediate } from 'node:timers/promises';
import amqp from 'amqplib';
import { test as base, expect, onTestFinished, vi } from 'vitest';
import { listenAmqp } from '../../lib/protocols/amqp/listener.ts';
import { InputBudget } from '../../lib/protocols/sockets/input-budget.ts';
import { Presence } from '../../lib/services/subscriptions/presence.ts';
import { createApi } from '../support/api.ts';

/** The manual clock also runs by itself, because retries wait on it. */
export function runningApi(options) {
  const api = createApi(options);
  const timer = setInterval(() => api.clock.advance(2), 2);
  onTestFinished(async () => {
    clearInterval(timer);
    await api.close();
  });
  return api;
}

export async function startBroker(api, options = {}) {
  const presence = new Presence({ ...api.http, ownsStore: true, ...options });
  await presence.start();
  const listener = await listenAmqp({
    ...api.http,
    presence,
    inputBudget: new InputBudget(),
    host: '127.0.0.1',
    port: 0,
    version: '1.2.3',
    takeTurn: setImmediate,
    ...options,
  });
  const close = () => listener.close().then(() => presence.stop());
  onTestFinished(close);
  const { port } = listener.address;
  return {
    ...listener,
    close,
    port,
    open: (login) => openChannel({ hostname: '127.0.0.1', port, ...login }),
  };
}

/** A confirm channel on its own connection. `failure` resolves with the first error of either. */
export async function openChannel(url, socketOptions = {}) {
  const client = await amqp.connect(url, { noDelay: true, ...socketOptions });
  const { promise: failure, resolve } = Promise.withResolvers();
  client.on('error', resolve).on('close', resolve);
  const channel = await client.createConfirmChannel();
  return Object.assign(channel.on('error', resolve), { client, failure });
}

export function test(title, ...rest) {
  const [run, options = {}] = rest.reverse();
  base(title, options, async () => {
    const api = runningApi();
    const broker = await startBroker(api);
    await run({ api, broker, ch: await broker.open() });
    await broker.close();
    expect(api.errors).toEqual([]);
  });
}

export const until = (check) => vi.waitFor(check, { timeout: 20_000, interval: 2 });
export const bodies = (messages) => messages.map(({ content }) => String(content));
export const numbers = (count) => Array.from({ length: count }, (_, index) => String(index));

/** Resolves with one boolean per message: whether it was confirmed. */
export function send(ch, target, texts) {
  const {
    exchange = '',
    key = '',
    ...options
  } = typeof target === 'string' ? { key: target } : target;
  return Promise.all(
    [...texts].map(
      (text) =>
        new Promise((resolve) =>
          ch.publish(exchange, key, Buffer.from(text), options, (error) => resolve(!error)),
        ),
    ),
  );
}

export async function consume(ch, queue, options) {
  const messages = [];
  const { consumerTag } = await ch.consume(queue, (message) => messages.push(message), options);
  const take = async (count) => {
    await until(() => expect(messages.length).toBeGreaterThanOrEqual(count));
    return messages.splice(0, count);
  };
  return {
    messages,
    take,
    text: async (count) => bodies(await take(count)).join(''),
    cancel: () => ch.cancel(consumerTag),
  };
}

export async function drain(ch, queue) {
  const message = await ch.get(queue, { noAck: true });
  return message ? String(message.content) + (await drain(ch, queue)) : '';
}

/** The reply code that closes the channel or connection. */
export async function codeOf(opening, act) {
  const ch = await opening;
  try {
    await act(ch);
    await ch.recover();
    return 200;
  } catch {
    return (await ch.failure).code;
  }
}

export async function passSeconds({ clock }, seconds) {
  for (let second = 0; second < seconds; second++) await clock.advance(1_000);
}
