/**
 * Finds the waiting messages whose idempotency keys a delayed publish repeats (SPEC M11). A key's expiry gives the time
 * of the first publish, and so the start of its id. The key's tag is the end of that id.
 */
import { type DelayedId, delayedIdPrefix, dueMsOf } from '../../core/delayed/delayed-id.ts';
import type { DelayTarget } from '../../core/delayed/delayed-message.ts';
import type { Delay } from '../../core/log/append.ts';
import {
  hasKey,
  identityAt,
  KEYS_PER_REQUEST_MAX,
  keyAt,
  keysOf,
} from '../../core/log/idempotency.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { Append } from '../../ports/log-store.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { afterWrite } from '../shared/log-error.ts';
import { tagOf } from './delayed-ids.ts';

/** An id has the time of a later request, if that overtook its own. */
const OVERTAKEN_MS_MAX = 1_000;
/** Messages of other requests with the same two times, which a search reads past. */
const OTHERS_MAX = 1_000;

export interface DelayedReceipt {
  /** Index in the request. */
  readonly index: number;
  readonly id: DelayedId;
}

export interface Originals {
  /** The waiting messages whose idempotency keys a request repeats (SPEC M11). */
  readonly alreadyHeld?: readonly DelayedReceipt[];
  /** A repeat that is not yet due has no entry there (SPEC L27). */
  readonly lacksOriginal?: boolean;
}

/** Repeats that have the same due time, and were first published together. */
interface Search {
  readonly firstMs: number;
  readonly dueMs: number;
  readonly repeats: Delay[];
}

/** Call after the commit, with the indexes of its duplicates. */
export async function findAlreadyHeld(
  components: Components,
  append: Append,
  duplicates: readonly number[],
): Promise<Originals> {
  const { delays = [], idempotency, timeMs } = append;
  const skipped = new Set(duplicates);
  const repeats = delays.filter(({ index }) => skipped.has(index) && hasKey(idempotency, index));
  if (repeats.length === 0) return { alreadyHeld: [] };
  const alreadyHeld = await findOriginals(components, append, repeats).catch(afterWrite);
  const found = new Set(alreadyHeld.map(({ index }) => index));
  const lacksOriginal = repeats.some(({ index, id }) => !found.has(index) && dueMsOf(id) > timeMs);
  return { alreadyHeld, lacksOriginal };
}

async function findOriginals(
  components: Components,
  { stream, idempotency, heldFor, timeMs }: Append,
  repeats: readonly Delay[],
): Promise<readonly DelayedReceipt[]> {
  const state = await components.log.tail(stream);
  if (state === undefined) return [];
  const windowMs = effectiveSettings(state.settings).idempotency_window;
  const recorded = await components.log.findKeys(stream, keysOf(idempotency));
  const recordOf = (key: string | undefined) => recorded.find((one) => one.key === key);
  const searches = new Map<string, Search>();
  for (const repeat of repeats) {
    const { index } = repeat;
    const record = recordOf(identityAt(idempotency, index)) ?? recordOf(keyAt(idempotency, index));
    if (record === undefined) continue;
    const firstMs = record.expiresMs - windowMs;
    const dueMs = dueMsOf(repeat.id);
    const prefix = delayedIdPrefix(dueMs, firstMs);
    searches.getOrInsert(prefix, { firstMs, dueMs, repeats: [] }).repeats.push(repeat);
  }
  const target: DelayTarget = heldFor
    ? { kind: 'exchange', ...heldFor }
    : { kind: 'stream', name: stream, id: state.streamId };
  const found = await inWaves(
    [...searches.values()].slice(0, KEYS_PER_REQUEST_MAX),
    async (search) => {
      // The same `deliver_at` gives the same due time, and the same delay an earlier one.
      const dueTimes = new Set([search.dueMs, search.dueMs - (timeMs - search.firstMs)]);
      return await inWaves([...dueTimes], (dueMs) =>
        findTagged(components, target, { ...search, dueMs }),
      );
    },
  );
  return found.flat(2).sort((one, other) => one.index - other.index);
}

async function findTagged(
  { timers }: Components,
  target: DelayTarget,
  { dueMs, firstMs, repeats }: Search,
): Promise<readonly DelayedReceipt[]> {
  const waiting = await timers.list({
    target,
    startAfter: delayedIdPrefix(dueMs, firstMs),
    before: delayedIdPrefix(dueMs, firstMs + OVERTAKEN_MS_MAX),
    limit: repeats.length + OTHERS_MAX,
  });
  const byTag = new Map(waiting.map(({ id }) => [tagOf(id), id]));
  return repeats.flatMap((repeat) => {
    const id = byTag.get(tagOf(repeat.id));
    return id === undefined ? [] : [{ index: repeat.index, id }];
  });
}
