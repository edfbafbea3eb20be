/** Counts the handlers in a chain of messages, and ends a chain that looks like a loop (SPEC LR38, LR39). */

import { encodeUtf8 } from '../../wire/bytes.ts';
import { scanFields } from '../../wire/json-text.ts';
import { type AsyncStorage, nodeProcess } from '../transport/node-types.ts';
import { ClientError, invalid } from './client-error.ts';
import type { Message } from './message.ts';

export const HOPS_MAX_DEFAULT = 16;
export const TOO_MANY_HOPS = 'too_many_hops';
const HOPS_HEADER = 'x-varve-hops';
/** The storage is global, so that a handler also counts the publishes of another copy of the client. */
const STORAGE = Symbol.for('varve.hops');

interface Chain {
  /** The hops of a message that is published now. */
  readonly hops: number;
  readonly maxHops: number;
  /** A timer or a connection that a handler has started keeps its context after the handler has ended. */
  isRunning: boolean;
}

function storage(): AsyncStorage<Chain> | undefined {
  return Reflect.get(globalThis, STORAGE);
}

/** Undefined in a runtime without `async_hooks`. */
function openStorage(): AsyncStorage<Chain> | undefined {
  const hooks = storage() ? undefined : nodeProcess()?.getBuiltinModule?.('node:async_hooks');
  if (hooks) Reflect.set(globalThis, STORAGE, new hooks.AsyncLocalStorage<Chain>());
  return storage();
}

export function countingHops<Handled extends Message, Context>(
  handler: (message: Handled, context: Context) => unknown,
  maxHops: number,
): (message: Handled, context: Context) => unknown {
  if (!(maxHops === Number.POSITIVE_INFINITY || (Number.isInteger(maxHops) && maxHops >= 1)))
    throw invalid('maxHops', 'maxHops must be a whole number of at least 1, or Infinity');
  const chains = openStorage();
  if (chains === undefined) return handler;
  return async (message, context) => {
    const given = Number(message.headers[HOPS_HEADER]);
    const hops = (Number.isSafeInteger(given) && given > 0 ? given : 0) + 1;
    const chain = { hops, maxHops, isRunning: true };
    try {
      return await chains.run(chain, () => handler(message, context));
    } finally {
      chain.isRunning = false;
    }
  };
}

export function outsideChain<Result>(work: () => Result): Result {
  const chains = storage();
  return chains ? chains.run(undefined, work) : work();
}

/**
 * Takes and returns the JSON text of a message's headers, so that their numbers keep their digits. Outside a handler it
 * changes nothing. A delayed message starts a new chain, and so loses a count that it has copied.
 */
export function withHops(
  headers: Uint8Array | undefined,
  isDelayed: boolean,
): Uint8Array | undefined {
  const chain = storage()?.getStore();
  if (!chain?.isRunning) return headers;
  if (!isDelayed && chain.hops > chain.maxHops) throw tooManyHops(chain);
  const decoder = new TextDecoder();
  // The service names the fault of headers that are no object.
  if (headers && !decoder.decode(headers).trimStart().startsWith('{')) return headers;
  const fields = (headers ? scanFields(headers, 0) : [])
    .filter(({ name }) => name !== HOPS_HEADER)
    .map(
      ({ name, value }) =>
        `${JSON.stringify(name)}:${decoder.decode(headers?.subarray(value.start, value.end))}`,
    );
  if (!isDelayed) fields.push(`"${HOPS_HEADER}":${chain.hops}`);
  return fields.length > 0 ? encodeUtf8(`{${fields.join()}}`) : undefined;
}

function tooManyHops({ maxHops }: Chain): ClientError {
  return new ClientError(
    `handlers have published ${maxHops} messages in a chain, which looks like a loop; to continue on purpose, publish with the option delay (an x-delay header does not count), or raise maxHops of handler()`,
    { code: TOO_MANY_HOPS, details: { field: 'maxHops', limit: maxHops } },
  );
}
