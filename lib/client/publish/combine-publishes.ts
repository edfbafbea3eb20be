/**
 * Lets concurrent `publish()` calls to one stream or queue share a request, and gives each its part of the response
 * (SPEC P13). It makes one attempt: retries stay with each call.
 */

import { badAnswer, ClientError } from '../shared/client-error.ts';
import type { Timer } from '../shared/timer.ts';
import { sharePause } from '../transport/retry.ts';
import type { ClientHeaders, ClientRequest, Transport } from '../transport/transport.ts';
import { type BatchEntry, encodeBatch, entryBytes, parseObject } from './publish-batch.ts';
import {
  canShareDelay,
  delayedPartOf,
  headersTextOf,
  listIn,
  SHARED_DELAYS_MAX,
} from './share-delayed.ts';

/** The most that a large deduplication cache takes in one request. */
const MESSAGES_MAX = 99;
const BYTES_MAX = 1024 * 1024;
/** While this many requests are open, calls gather until one ends, but no longer than `HOLD_MS`. */
const OPEN_MAX = 2;
const HOLD_MS = 10;

export interface PublishCall
  extends Pick<ClientRequest, 'path' | 'query' | 'signal' | 'clientHeaders'> {
  readonly entries: readonly BatchEntry[];
}

type Result = { readonly [field: string]: unknown };

/** Keeps a full queue from dead-lettering a request whose messages will be sent again (SPEC Q5). */
export function withoutDeadLetters(call: PublishCall): PublishCall {
  return isQueue(call) ? { ...call, query: { ...call.query, dead_letter: false } } : call;
}

export async function sendPublish(
  transport: Transport,
  { entries, ...call }: PublishCall,
): Promise<Result> {
  const { body, contentType } = encodeBatch(entries);
  const headers = { 'content-type': contentType };
  const { bytes } = await transport.exchange({ ...call, method: 'POST', headers, body });
  return parseObject(new TextDecoder().decode(bytes));
}

interface Member {
  readonly call: PublishCall;
  /** Undefined asks the call to send itself. */
  resolve(result: Result | undefined): void;
  reject(error: unknown): void;
}

interface Gathering {
  readonly members: Member[];
  messages: number;
  bytes: number;
  /** Set once its calls share a request, which is aborted with the last of them. */
  request?: AbortController;
  /** Set while it is held. */
  leave?: () => void;
}

/** The calls that have the same address and headers. */
interface Destination {
  gathering?: Gathering | undefined;
  open: number;
}

export interface CombinerOptions {
  readonly transport: Transport;
  readonly timer: Timer;
  /** Whether the `fetch` in use treats all callers alike. */
  isAllowed(): boolean;
  /** Set if the headers can differ between calls. */
  readonly headersOf?: ((signal: AbortSignal) => Promise<ClientHeaders>) | undefined;
}

export class PublishCombiner {
  readonly #options: CombinerOptions;
  readonly #destinations = new Map<string, Destination>();

  constructor(options: CombinerOptions) {
    this.#options = options;
  }

  async publish(given: PublishCall): Promise<Result> {
    const { transport, isAllowed, headersOf } = this.#options;
    const canShare = isDelayed(given) ? canShareDelay(given.entries) : given.entries.length > 0;
    if (!canShare || !isAllowed()) return await sendPublish(transport, given);
    const clientHeaders = headersOf && (await headersOf(given.signal).catch(() => undefined));
    const call = { ...given, clientHeaders };
    const result = headersOf && !clientHeaders ? undefined : await this.#join(call);
    return result ?? (await sendPublish(transport, call));
  }

  async #join(call: PublishCall): Promise<Result | undefined> {
    const { path, query, clientHeaders, entries, signal } = call;
    signal.throwIfAborted();
    const delayedKind = isDelayed(call) && entries.map(headersTextOf);
    const key = JSON.stringify([path, query, clientHeaders, delayedKind]);
    const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    const gathering = this.#gatheringWithRoom(key, call, bytes);
    gathering.messages += entries.length;
    gathering.bytes += bytes;
    let abort = () => {};
    try {
      return await new Promise((resolve, reject) => {
        gathering.members.push({ call, resolve, reject });
        abort = () => {
          reject(signal.reason);
          if (gathering.members.every(isAborted)) gathering.request?.abort();
        };
        signal.addEventListener('abort', abort);
      });
    } finally {
      signal.removeEventListener('abort', abort);
    }
  }

  #gatheringWithRoom(key: string, call: PublishCall, bytes: number): Gathering {
    const othersMax = (isDelayed(call) ? SHARED_DELAYS_MAX : MESSAGES_MAX) - call.entries.length;
    const destination = this.#destinations.get(key) ?? { open: 0 };
    const { gathering: last } = destination;
    if (last && last.messages <= othersMax && last.bytes + bytes <= BYTES_MAX) return last;
    last?.leave?.();
    const gathering = { members: [], messages: 0, bytes: 0 };
    destination.gathering = gathering;
    this.#destinations.set(key, destination);
    void this.#depart(key, destination, gathering);
    return gathering;
  }

  /** Never rejects. */
  async #depart(key: string, destination: Destination, gathering: Gathering): Promise<void> {
    // Lets the other calls of this turn join.
    await undefined;
    if (destination.open >= OPEN_MAX && destination.gathering === gathering) {
      let cancel = () => {};
      await new Promise<void>((resolve) => {
        gathering.leave = resolve;
        cancel = this.#options.timer.after(HOLD_MS, resolve);
      });
      cancel();
    }
    if (destination.gathering === gathering) destination.gathering = undefined;
    destination.open++;
    await this.#send(gathering);
    destination.open--;
    if (destination.gathering) destination.gathering.leave?.();
    else if (destination.open === 0) this.#destinations.delete(key);
  }

  async #send(gathering: Gathering): Promise<void> {
    const { transport } = this.#options;
    const members = gathering.members.filter((member) => !isAborted(member));
    const [first, second] = members;
    if (first === undefined) return;
    if (second === undefined)
      return await sendPublish(transport, first.call).then(first.resolve, first.reject);
    gathering.request = new AbortController();
    try {
      const entries = members.flatMap(({ call }) => call.entries);
      const whole = await sendPublish(transport, {
        ...withoutDeadLetters(first.call),
        entries,
        signal: gathering.request.signal,
      });
      const held = listIn(whole, 'held').length;
      if (Number(whole['stored']) + Number(whole['duplicates']) + held !== entries.length)
        throw badAnswer('the publish result does not account for every message');
      let from = 0;
      for (const { call, resolve } of members) {
        const to = from + call.entries.length;
        resolve(isDelayed(call) ? delayedPartOf(whole, from) : partOf(whole, from, to));
        from = to;
      }
    } catch (error) {
      if (mayDependOnMessages(error)) for (const { resolve } of members) resolve(undefined);
      else rejectAll(members, error);
    }
  }
}

function rejectAll(members: readonly Member[], error: unknown): void {
  const copies = members.map(() => copyOf(error));
  sharePause(copies);
  for (const [index, { reject }] of members.entries()) reject(copies[index]);
}

function isDelayed({ entries }: PublishCall): boolean {
  return entries.some(({ delay }) => delay);
}

function isAborted({ call }: Member): boolean {
  return call.signal.aborted;
}

/** Callers add their own context to an error. */
function copyOf(error: unknown): unknown {
  return error instanceof ClientError ? new ClientError(error.message, error) : error;
}

function isQueue({ path }: PublishCall): boolean {
  return path.startsWith('/v1/queues/');
}

/** Each call gets any other error as its own. */
function mayDependOnMessages(error: unknown): boolean {
  return (
    error instanceof ClientError &&
    error.sideEffects === 'none' &&
    [400, 403, 409, 413].includes(error.status ?? 0)
  );
}

/** The response that the messages in `[from, to)` would have got alone. */
function partOf({ deduplicated, warnings, ...whole }: Result, from: number, to: number): Result {
  const skipped: number[] = Array.isArray(deduplicated) ? deduplicated : [];
  const own = skipped.filter((at) => at >= from && at < to).map((at) => at - from);
  const stored = to - from - own.length;
  const start = Number(whole['start']) + from - skipped.filter((at) => at < from).length;
  const ownWarnings = (Array.isArray(warnings) ? warnings : []).flatMap((one) => {
    const [, at, rest] = /^messages\[(\d+)\](.*)/s.exec(one.message) ?? [];
    if (at === undefined) return one;
    return Number(at) < from || Number(at) >= to
      ? []
      : { ...one, message: `messages[${Number(at) - from}]${rest}` };
  });
  return {
    ...whole,
    ...(stored > 0 ? { start, end: start + stored } : { start: null, end: null, timestamp: null }),
    stored,
    duplicates: own.length,
    held: [],
    ...(own.length > 0 && { deduplicated: own }),
    ...(ownWarnings.length > 0 && { warnings: ownWarnings }),
  };
}
