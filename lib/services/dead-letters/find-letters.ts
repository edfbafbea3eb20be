/** Looks in dead-letter queues for the messages that groups have passed, without changing those queues (SPEC S32). */

import { createHash } from 'node:crypto';
import { HIDDEN_NAME } from '../../core/access/hidden-names.ts';
import { mayKnow, type Principal, permits } from '../../core/access/permission.ts';
import type { Death } from '../../core/dead-letters/deaths.ts';
import { isDefaultExchange } from '../../core/dead-letters/target.ts';
import { runsOfRows } from '../../core/groups/delivery-row.ts';
import { allViews, inFlightRuns } from '../../core/groups/group-view.ts';
import {
  belowOffset,
  countOf,
  fromOffset,
  hasOffset,
  type OffsetRuns,
  runsOf,
  unionOfAll,
} from '../../core/groups/offset-runs.ts';
import { parseQueueName, type StreamName } from '../../core/log/ids.ts';
import { ignoreCorrupt, StoreError } from '../../ports/store-error.ts';
import type { WireRecord } from '../../wire/record.ts';
import { isForeign } from '../access/exclusive-queues.ts';
import type { Components } from '../components.ts';
import { LETTERS_READ_MAX, queuedRuns } from '../groups/count-errors.ts';
import { isGone, type LoadedGroup, letterSourceOf } from '../groups/load-group.ts';
import type { GroupTrace, Traced } from '../groups/trace-messages.ts';
import { readStored, type StoredMessage } from '../queues/queued-messages.ts';
import { readQueue } from '../queues/sweep-queue.ts';
import { inWaves } from '../shared/in-waves.ts';
import { lastDeathOf } from './dead-letter.ts';
import { findKeepingQueue } from './keeping-queues.ts';

export const SEARCH_RESULTS = [
  'absent',
  'limit',
  'forbidden',
  'exchange',
  'no_queue',
  'unavailable',
] as const;

/** Enough for 5,000 dead letters that are each in an object of their own. */
const SEARCH_MS_MAX = 10_000;

export interface DeadLetter {
  readonly queue: string;
  /** In that queue. */
  readonly offset: number;
  readonly death: Death;
}

/** Why a message has no {@link DeadLetter}. Only `absent` means that its queue has none. */
interface LetterSearch {
  readonly result: (typeof SEARCH_RESULTS)[number];
  readonly queue?: string;
  readonly exchange?: string;
  /** With `limit`, how many messages were read. */
  readonly searched?: number;
}

/** Messages of one stream that a group has passed. */
interface Passed {
  readonly group: LoadedGroup;
  readonly runs: OffsetRuns;
}

interface FoundLetters {
  /** By the offset of the original. */
  readonly letters: ReadonlyMap<number, DeadLetter>;
  /** Applies to the other messages. */
  readonly search: LetterSearch | undefined;
}

interface Wanted extends Passed {
  readonly letters: Map<number, DeadLetter>;
}

interface TracedLetter extends Traced {
  /** A passed message has one of these if its group has a dead-letter route. */
  readonly letter?: DeadLetter;
  readonly search?: LetterSearch | undefined;
}

export async function withLetters(
  components: Components,
  principal: Principal,
  traces: readonly GroupTrace[],
): Promise<readonly { readonly name: string; readonly messages: readonly TracedLetter[] }[]> {
  const passed = traces.flatMap(({ loaded, messages }) => {
    const offsets = messages.flatMap(({ state, offset }) => (state === 'passed' ? offset : []));
    return loaded ? { group: loaded, runs: runsOf(offsets) } : [];
  });
  const byGroup = await findLetters(components, principal, passed);
  return traces.map(({ name, messages }) => {
    const found = byGroup.get(name);
    const withLetter = (one: Traced): TracedLetter => {
      if (found === undefined || one.state !== 'passed') return one;
      const letter = found.letters.get(one.offset);
      return letter ? { ...one, letter } : { ...one, search: found.search };
    };
    return { name, messages: messages.map(withLetter) };
  });
}

/** By group name. Omits the groups without a dead-letter route or kept letters. Groups that share a queue share its search. */
async function findLetters(
  components: Components,
  principal: Principal,
  passed: readonly Passed[],
): Promise<ReadonlyMap<string, FoundLetters>> {
  const found = new Map<string, FoundLetters>();
  const byQueue = new Map<string, Wanted[]>();
  const visible = (name: string): string =>
    isDefaultExchange(name) || mayKnow(principal, name) ? name : HIDDEN_NAME;
  for (const { group, runs } of passed) {
    const target = group.entry.settings.deadLetter;
    if (target === undefined || runs.length === 0) continue;
    const { exchange, routingKey: queue } = target;
    const letters = new Map<number, DeadLetter>();
    if (queue === undefined || !isDefaultExchange(exchange))
      found.set(group.entry.name, {
        letters,
        search: { result: 'exchange', exchange: visible(exchange) },
      });
    else if (!permits(principal, 'inspect', queue))
      found.set(group.entry.name, {
        letters,
        search: { result: 'forbidden', queue: visible(queue) },
      });
    else byQueue.getOrInsert(queue, []).push({ group, runs, letters });
  }
  const endMs = components.clock.elapsedMs() + SEARCH_MS_MAX;
  await inWaves([...byQueue], async ([queue, wanted]) => {
    const parsed = parseQueueName(queue);
    const outcome =
      parsed.kind === 'ok'
        ? await searchQueue(components, parsed.name, { principal, wanted, endMs }).catch(
            outcomeOfError,
          )
        : { result: 'no_queue' as const };
    for (const { group, letters } of wanted)
      found.set(group.entry.name, { letters, search: { ...outcome, queue } });
  });
  return await withKept(components, found, { principal, passed, endMs });
}

/** Adds the letters that the stream's keeping queue has, which anyone who may trace the stream may read (SPEC DL26). */
async function withKept(
  components: Components,
  found: ReadonlyMap<string, FoundLetters>,
  {
    principal,
    passed,
    endMs,
  }: Omit<QueueSearch, 'wanted'> & { readonly passed: readonly Passed[] },
): Promise<ReadonlyMap<string, FoundLetters>> {
  const wanted = passed.flatMap(({ group, runs }) => {
    const letters = new Map(found.get(group.entry.name)?.letters);
    const isOpen = letterSourceOf(group) !== undefined && letters.size < countOf(runs);
    return isOpen ? [{ group, runs, letters }] : [];
  });
  const source = wanted[0] && letterSourceOf(wanted[0].group);
  const keeping = source && (await findKeepingQueue(components, source).catch(ignoreCorrupt));
  if (keeping === undefined) return found;
  const { name: queue } = keeping;
  const outcome = await searchQueue(components, queue, { principal, wanted, endMs }).catch(
    outcomeOfError,
  );
  const all = new Map(found);
  for (const { group, letters } of wanted) {
    const search =
      outcome.result === 'absent' ? found.get(group.entry.name)?.search : { ...outcome, queue };
    all.set(group.entry.name, { letters, search });
  }
  return all;
}

/** The rest of a trace must work without the queue. */
function outcomeOfError(error: unknown): LetterSearch {
  if (isGone(error)) return { result: 'no_queue' };
  if (error instanceof StoreError) return { result: 'unavailable' };
  throw error;
}

interface QueueSearch {
  readonly principal: Principal;
  readonly wanted: readonly Wanted[];
  /** On the elapsed clock. */
  readonly endMs: number;
}

/** Adds what it finds to `wanted`. */
async function searchQueue(
  components: Components,
  queue: StreamName,
  { principal, wanted, endMs }: QueueSearch,
): Promise<LetterSearch> {
  const { log, clock } = components;
  const snapshot = await readQueue(components, queue);
  const { loaded, view } = snapshot;
  if (isForeign(principal, loaded.stream.settings.queue)) return { result: 'forbidden' };
  const waiting = await queuedRuns(components, snapshot);
  const runs = unionOfAll([waiting.runs, ...allViews(view).map(inFlightRuns)]);
  if (runs.length === 0) return { result: 'absent' };
  const originals = await readOriginals(components, wanted);
  // A dead letter is younger than its original, unless a clock was wrong. So the older ones come last.
  const timeMs = Math.min(clock.nowMs(), ...originals.values().map((one) => one.timeMs));
  const start = await log.findTime({ ...loaded.stream, timeMs });
  let searched = 0;
  for await (const messages of readAround(log, loaded, { runs, start })) {
    if (searched >= LETTERS_READ_MAX || clock.elapsedMs() >= endMs)
      return { result: 'limit', searched };
    searched += messages.length;
    for (const message of messages) noteLetter(message, { queue, wanted, originals });
    if (wanted.every((one) => one.letters.size === countOf(one.runs))) break;
  }
  return waiting.isCut ? { result: 'limit', searched } : { result: 'absent' };
}

/** Reads from `start` on, and then the messages before it. */
async function* readAround(
  log: Components['log'],
  queue: LoadedGroup,
  { runs, start }: { readonly runs: OffsetRuns; readonly start: number },
): AsyncGenerator<readonly StoredMessage[]> {
  yield* readStored(log, queue, fromOffset(runs, start));
  yield* readStored(log, queue, belowOffset(runs, start));
}

async function readOriginals(
  { log }: Components,
  wanted: readonly Wanted[],
): Promise<ReadonlyMap<number, Original>> {
  const originals = new Map<number, Original>();
  const [first] = wanted;
  if (first === undefined) return originals;
  for await (const messages of readStored(log, first.group, runsOfRows(wanted)))
    for (const { offset, timeMs, record } of messages)
      originals.set(offset, { timeMs, digest: digestOf(record) });
  return originals;
}

interface Original {
  readonly timeMs: number;
  readonly digest: string;
}

/** What a dead letter keeps of its original. A hundred bodies may not fit in memory. */
function digestOf({ key = new Uint8Array(), body }: WireRecord): string {
  return createHash('sha256').update(`${key.length} `).update(key).update(body).digest('hex');
}

interface Matching {
  readonly queue: string;
  readonly wanted: readonly Wanted[];
  readonly originals: ReadonlyMap<number, Original>;
}

/** The content must match too, because an earlier stream of the same name had the same offsets. */
function noteLetter(
  { offset, record }: StoredMessage,
  { queue, wanted, originals }: Matching,
): void {
  const death = lastDeathOf(record);
  if (death?.offset === undefined) return;
  const at = Number(death.offset);
  const owner = wanted.find(
    ({ group: { reference } }) =>
      reference.stream === death.queue && reference.group === death.group,
  );
  if (owner && hasOffset(owner.runs, at) && originals.get(at)?.digest === digestOf(record))
    owner.letters.set(at, { queue, offset, death });
}
