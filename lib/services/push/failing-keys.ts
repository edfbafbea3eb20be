/** Names the keys whose calls keep failing, from the retries that they have waiting or in flight (SPEC PU33). */

import type { RetryKey } from '../../core/fairness/lines.ts';
import { retryKeysOf } from '../../core/fairness/retry-keys.ts';
import { TOP_KEYS } from '../../core/fairness/standings.ts';
import { type DeliveryRow, rowOffset } from '../../core/groups/delivery-row.ts';
import { explanationOf } from '../../core/groups/failure-reason.ts';
import { backOffMs } from '../../core/groups/group.ts';
import { type GroupView, retainedRuns } from '../../core/groups/group-view.ts';
import { runsOf } from '../../core/groups/offset-runs.ts';
import type { LastError } from '../../core/push/push-status.ts';
import { refusalsOf } from '../../core/push/refusals.ts';
import { handlerPolicyOf } from '../../core/queues/default-wait.ts';
import type { Groups, RowSource } from '../../ports/groups.ts';
import { noneIfCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { retriesUnder } from '../fairness/key-retry-rows.ts';
import { type LoadedGroup, viewOf } from '../groups/load-group.ts';
import { inWaves } from '../shared/in-waves.ts';
import type { ErringGroup, PushState } from './push-state.ts';

export interface NamedKey {
  /** Null for the messages without a key. */
  readonly key: string | null;
  readonly stream: string;
  readonly offset: number;
  readonly sinceMs: number;
  readonly isProbed: boolean;
  readonly lastError: LastError;
}

/** A key keeps failing if one of its messages has failed this often, or this many of them wait for a retry. */
const KEEPS_FAILING = { failures: 3, messages: 20 };
/** The retries that are read from each end of a key's own. */
const SAMPLE_ROWS = 8;

/** Keys are part of the messages, so the caller needs `read`. The key that failed last comes first. */
export async function nameFailingKeys(
  components: Components,
  { erring = [] }: PushState,
): Promise<readonly NamedKey[]> {
  const named = await inWaves(erring, (one) => keysOf(components, one).catch(noneIfCorrupt));
  const byKey = Map.groupBy(named.flat(), ({ key }) => key);
  return latestFirst([...byKey.values()].flatMap(joined)).slice(0, TOP_KEYS);
}

async function keysOf(components: Components, erring: ErringGroup): Promise<readonly NamedKey[]> {
  const { group, isProbed } = erring;
  const view = await viewOf(components, group);
  const counts = new Map(retryKeysOf(view.state).map(({ hash, count }) => [hash, count]));
  const keepsFailing = (row: DeliveryRow): boolean =>
    row.failures + refusalsOf(row) >= KEEPS_FAILING.failures ||
    (row.failures > 0 && (counts.get(row.owner?.hash ?? -1) ?? 0) >= KEEPS_FAILING.messages);
  const rows = await sampleRetries(components, group, view);
  // A retry in the shared index does not say whose it is, so a few more are read than are named.
  const owned = [...Map.groupBy(rows, (row) => row.owner?.hash ?? row).values()];
  const candidates = latestFirst(
    owned
      .filter((own) => own.some(keepsFailing))
      .flatMap((own) => joined(own.map((row) => failureOf(view, row, erring)))),
  );
  const some = candidates.slice(0, 2 * TOP_KEYS);
  const keyOf = await components.messageKeys.of(group, runsOf(some.map(({ offset }) => offset)));
  const { stream } = group.reference;
  return some.map((failure) => ({
    ...failure,
    key: keyOf(failure.offset) ?? null,
    stream,
    isProbed,
  }));
}

/** The open retries, the first of the shared index, and some of the keys that have the most. */
async function sampleRetries(
  { groups }: Components,
  { entry }: LoadedGroup,
  view: GroupView,
): Promise<readonly DeliveryRow[]> {
  const busiest = retryKeysOf(view.state).toSorted((a, b) => b.count - a.count);
  const underKeys = await inWaves(busiest.slice(0, TOP_KEYS), (key) =>
    sampleKey(groups, entry, key),
  );
  const { rows, parked = [] } = view;
  return [...rows, ...(parked === 'stale' ? [] : parked), ...underKeys.flat()]
    .map((row) => ({ ...row, runs: retainedRuns(view, row.runs) }))
    .filter(({ state, runs }) => state === 'ready' && runs.length > 0);
}

/** A failure postpones a retry, so the latest is among those that are due last, or else is that of the key's newest message. */
async function sampleKey(
  groups: Groups,
  source: RowSource,
  { hash, sample }: RetryKey,
): Promise<readonly DeliveryRow[]> {
  const [first, last, newest] = await Promise.all([
    retriesUnder(groups, source, { hashes: [hash], limit: SAMPLE_ROWS }),
    groups.lastRetries(source, SAMPLE_ROWS, hash),
    groups.rows(source, { kind: 'parked', from: sample, limit: 1 }),
  ]);
  return [...(first.get(hash) ?? []), ...last, ...newest];
}

/** A queue does not record when a message failed, so its times follow from the backoff. */
function failureOf({ settings, nowMs }: GroupView, row: DeliveryRow, { lastErrorMs }: ErringGroup) {
  const { backOff } = handlerPolicyOf(settings);
  const waitsMs = Array.from({ length: row.failures }, (_, at) => backOffMs(backOff, at + 1));
  const lastWaitMs = waitsMs.pop() ?? 0;
  const estimateMs = row.dueMs > lastWaitMs ? Math.min(row.dueMs - lastWaitMs, nowMs) : lastErrorMs;
  const atMs = row.history.at(-1)?.atMs ?? estimateMs;
  const { reason: code, error } = explanationOf(row.reason);
  return {
    offset: rowOffset(row),
    sinceMs: row.history[0]?.atMs ?? waitsMs.reduce((ms, waitMs) => ms - waitMs, atMs),
    lastError: { atMs, code, error },
  };
}

type Failure = Pick<NamedKey, 'offset' | 'sinceMs' | 'lastError'>;

function latestFirst<One extends Failure>(all: readonly One[]): readonly One[] {
  return all.toSorted((a, b) => b.lastError.atMs - a.lastError.atMs || b.offset - a.offset);
}

/** The latest of one key's failures, with the time of the earliest. */
function joined<One extends Failure>(failures: readonly One[]): readonly One[] {
  const sinceMs = Math.min(...failures.map((one) => one.sinceMs));
  return latestFirst(failures)
    .slice(0, 1)
    .map((latest) => ({ ...latest, sinceMs }));
}
