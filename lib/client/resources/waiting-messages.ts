/** Shows, redrives and discards the waiting messages of a queue, which can be a keeping queue. */
import { membersOf, stringOf } from '../shared/message-object.ts';
import { requireObject } from '../shared/options.ts';
import { wait } from '../shared/timer.ts';
import { type DeliveredMessage, deliveredIn } from '../work/received.ts';
import type { Resource } from './resource.ts';
import {
  addCounts,
  type Bounded,
  type Continued,
  checkedSelection,
  countOfRun,
  type KeySelector,
  responsesOf,
  type SearchControls,
} from './selection.ts';

export interface Redriven {
  readonly redriven: number;
  /** Where they went. Present if any moved. */
  readonly destinations?: readonly RedriveDestination[];
  /** Selected messages that stay in the queue. */
  readonly skipped: number;
  /** Why they stay. Present if any do. */
  readonly skips?: readonly Skip[];
}

/** A queue, or a group of a stream. */
interface RedriveDestination {
  readonly queue?: string;
  readonly stream?: string;
  readonly group?: string;
  readonly count: number;
}

interface Skip {
  readonly reason: string;
  readonly message: string;
  readonly count: number;
}

interface GroupSelector {
  /** Only the dead letters that died in a group of this name. */
  readonly group?: string;
}

export interface LetterSelection extends KeySelector, GroupSelector {
  readonly offsets?: readonly number[];
  /** Selects the messages whose last death has this reason or error. */
  readonly reason?: string;
  /** An `error_type` of `errors`. */
  readonly errorType?: string;
  /** Leaves out the messages that have not died. */
  readonly deadLetters?: true;
  /** Selects the dead letters of groups whose originals have these offsets in their stream. */
  readonly originalOffsets?: readonly number[];
}

/** With a `key` or a `group`, the messages come in offset order, and include those that await a retry. */
export interface GetOptions extends KeySelector, GroupSelector, SearchControls {
  readonly max?: number;
  readonly mode?: 'peek' | 'remove';
  /** Pages by offset instead of in delivery order, and includes messages that await a retry. */
  readonly fromOffset?: number;
}

/** Needs a selector, unless it is a dry run. With several, a message must match all. */
export type DiscardOptions = DiscardFields &
  (
    | { readonly dryRun: true }
    | {
        [Name in keyof LetterSelection]-?: Required<Pick<LetterSelection, Name>>;
      }[keyof LetterSelection]
  );

interface DiscardFields extends LetterSelection, Bounded, SearchControls {
  /** Only counts the messages. */
  readonly dryRun?: boolean;
}

export interface RedriveOptions extends LetterSelection, Bounded, Pick<SearchControls, 'signal'> {
  /** The destination queue for all messages. */
  readonly to?: string;
  /** Returns each dead letter of a group to that group alone. */
  readonly groups?: boolean;
  /** Feeds a full destination as it gets room. After this long without progress, skips the messages that do not fit. */
  readonly waitMs?: number;
  /** Called with the totals about once a second. */
  readonly onProgress?: (total: Redriven) => void;
}

export async function getWaiting(
  queue: Resource,
  options: GetOptions,
): Promise<readonly DeliveredMessage[]> {
  const { onProgress, signal, ...fields } = checkedSelection(options);
  const { max = 1, mode } = fields;
  const found: DeliveredMessage[] = [];
  const send = (cursor: string | undefined) =>
    queue.at('get').call<GetPart>('POST', {
      body: cursor === undefined ? fields : { ...fields, max: max - found.length, cursor },
      once: mode === 'remove',
      decode: decodeGetPart,
    });
  for await (const { messages } of responsesOf(send, signal)) {
    found.push(...messages);
    // If a further request failed, the messages that are already removed would be lost.
    if (found.length >= max || (mode === 'remove' && found.length > 0)) break;
    onProgress?.(found.length);
  }
  return found;
}

export async function redriveWaiting(queue: Resource, options: RedriveOptions): Promise<Redriven> {
  const { onProgress, waitMs, signal: interrupt, ...selection } = checkedSelection(options);
  const { retrying, signal } = queue.tools;
  let total: Redriven = { redriven: 0, skipped: 0 };
  let cursor: string | undefined;
  let whenFull = waitMs === undefined ? undefined : 'stop';
  let idleMs = 0;
  do {
    interrupt?.throwIfAborted();
    const step: RedriveStep = await queue
      .at('redrive')
      .call('POST', { body: { ...selection, whenFull, cursor } });
    total = addRedriven(total, step);
    cursor = step.cursor;
    onProgress?.({ ...total });
    const pauseMs = Math.min(idleMs + 25, 1_000, (waitMs ?? 0) - idleMs);
    if (step.redriven > 0 || !step.destination_full) idleMs = 0;
    else if (pauseMs > 0) {
      await wait(retrying.timer, pauseMs, signal);
      idleMs += pauseMs;
    } else whenFull &&= 'skip';
  } while (cursor !== undefined);
  return total;
}

export async function discardWaiting(queue: Resource, selection: DiscardOptions): Promise<number> {
  const {
    onProgress: _,
    signal: __,
    ...fields
  } = checkedSelection(requireObject(selection, 'selection', "{ key: 'acme' }"));
  const send = async (cursor: string | undefined) => {
    const part = await queue
      .at('discard')
      .call<{ readonly discarded: number } & Continued>('POST', { body: { ...fields, cursor } });
    return { count: part.discarded, cursor: part.cursor };
  };
  return await countOfRun(send, selection);
}

export function addRedriven(total: Redriven, step: Redriven): Redriven {
  const skips = addCounts([total.skips, step.skips], ({ reason }) => reason);
  const destinations = addCounts([total.destinations, step.destinations], (one) =>
    JSON.stringify([one.queue, one.stream, one.group]),
  );
  return {
    redriven: total.redriven + step.redriven,
    ...(destinations.length > 0 && { destinations }),
    skipped: total.skipped + step.skipped,
    ...(skips.length > 0 && { skips }),
  };
}

interface GetPart extends Continued {
  readonly messages: readonly DeliveredMessage[];
}

function decodeGetPart(bytes: Uint8Array): GetPart {
  const fields = membersOf(bytes, 0);
  return {
    messages: deliveredIn(bytes, fields, 'depth'),
    cursor: stringOf(bytes, fields.get('cursor')),
  };
}

interface RedriveStep extends Redriven {
  readonly cursor?: string;
  readonly destination_full?: boolean;
}
