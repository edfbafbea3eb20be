/** Connects the client library to an in-process API, without a socket. */

import { type Client, type ConnectOptions, connect } from '../../../lib/client/connect.ts';
import type { Message } from '../../../lib/client/shared/message.ts';
import { parseCursor } from '../../../lib/wire/cursor.ts';
import type { Api } from '../api.ts';
import { createPromptTimer } from './client-timers.ts';
import { IS_NODE_TRANSPORT, startBridge } from './socket-bridge.ts';

const bridge = IS_NODE_TRANSPORT ? await startBridge() : undefined;

/** The client retries immediately instead of sleeping. */
export function clientOf(api: Api, options: Partial<ConnectOptions> = {}): Client {
  const all = {
    url: 'http://127.0.0.1:4600',
    fetch: fetchOf(api),
    timer: createPromptTimer(),
    random: () => 0,
    onWarning: () => {},
    // With this timer, short polling of a function would be a busy loop.
    polling: { mode: 'long' },
    ...options,
  };
  return connect(bridge ? bridge.optionsFor(all) : all);
}

/** Supports only the client's way of calling `fetch`: a string URL and a byte body. */
export function fetchOf(api: Api): typeof fetch {
  return async (input, init = {}) => {
    const { pathname, search } = new URL(String(input));
    const { method = 'GET', headers, body, signal } = init;
    return await api.open(`${method} ${pathname}${search}`, {
      headers: Object.fromEntries(new Headers(headers)),
      ...(body instanceof Uint8Array && { body }),
      ...(signal && { signal }),
    });
  };
}

/** A `fetch` that calls the interceptor first, and falls through to the API if it returns undefined. */
export function interceptedFetch(
  api: Api,
  intercept: (call: string, number: number) => Response | Promise<Response> | undefined,
): typeof fetch {
  const pass = fetchOf(api);
  let number = 0;
  return async (input, init) => {
    const call = `${init?.method ?? 'GET'} ${withOffsets(input).replace('http://127.0.0.1:4600', '')}`;
    return (await intercept(call, number++)) ?? (await pass(input, init));
  };
}

/** The URL of a request, with each cursor replaced by its offset. */
export function withOffsets(url: unknown): string {
  return String(url).replaceAll(
    /(?<=\b(?:from|commit)=)[^&]+/g,
    (value) => `${parseCursor(value)?.offset ?? value}`,
  );
}

/** Takes the next items without closing the iterator. */
export async function take<Item>(
  items: AsyncIterator<Item, void, void>,
  count: number,
): Promise<Item[]> {
  const taken: Item[] = [];
  while (taken.length < count) {
    const { value, done } = await items.next();
    if (done) break;
    taken.push(value);
  }
  return taken;
}

export async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const taken: Item[] = [];
  for await (const item of items) taken.push(item);
  return taken;
}

export function offsets(messages: readonly Message[]): readonly number[] {
  return messages.map(({ offset }) => offset);
}

export function bodies(messages: readonly Message[]): readonly string[] {
  return messages.map((message) => message.text());
}
