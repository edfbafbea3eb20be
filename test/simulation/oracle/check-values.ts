/**
 * Checks deduplication against a plain list: each value within the cache's reach is stored once, and every reported
 * duplicate has a stored original (SPEC M3, M5).
 */

import type { CommitOutcome } from '../../../lib/core/log/commit-batch.ts';
import type { Append } from '../../../lib/ports/log-store.ts';
import type { Tail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { messageValues } from '../../../lib/stores/format/chunk-content.ts';
import { checkRepeatedKey } from './check-keys.ts';
import type { Incarnation } from './incarnation.ts';
import { type MessageId, VALUE_HEADER } from './message-body.ts';
import type { LoggedValue } from './true-log.ts';
import { demand, Violation } from './violation.ts';

/** Call when a part of a commit takes effect. Returns true if deduplication may have removed some of its messages. */
export function recordValues(
  { incarnation, before, moment, begunAt },
  append: Append,
  stored: readonly MessageId[],
): boolean {
  const settings = before && incarnation.settings.get(before.epoch)?.deduplication;
  const values = valuesOf(append);
  if (settings === undefined || values.size === 0) return false;
  const { values: log } = incarnation.log;
  const indexes = new Set(stored.map(({ index }) => index));
  for (let index = 0; index < append.batch.count; index++) {
    const value = values.get(index);
    const what = () => `${value} of ${settings.cache_size} in ${log.map((one) => one.value)}`;
    if (value === undefined) {
      demand(indexes.has(index), 'NOT_ATOMIC', what);
      continue;
    }
    const known = remembered(log, value, settings.cache_size);
    if (indexes.has(index)) {
      demand(known !== 'yes', 'VALUE_STORED_TWICE', what);
      log.push({ value, moment, wasPushedOut: false });
      evict(log, settings.cache_size);
    } else {
      // With a journal, commits of other values can evict a duplicate between its check and its commit.
      const since = incarnation.tail?.journal
        ? log.filter((one) => one.moment > begunAt).length
        : 0;
      demand(remembered(log, value, settings.cache_size + since) !== 'no', 'VALUE_LEFT_OUT', what);
    }
  }
  return true;
}

function remembered(log: readonly LoggedValue[], value: string, size: number) {
  const reach = log.slice(-size).filter((one) => one.value === value);
  if (reach.length === 0) return 'no';
  return reach.some(({ wasPushedOut }) => !wasPushedOut) ? 'yes' : 'perhaps';
}

/** Call when new settings take effect. A smaller cache evicts at once, even if no commit follows. */
export function recordCacheSize({ settings, log }: Incarnation, { epoch }: Tail): void {
  const size = settings.get(epoch)?.deduplication?.cache_size;
  if (size !== undefined) evict(log.values, size);
}

function evict(log: readonly LoggedValue[], size: number): void {
  for (const one of log.slice(0, -size)) one.wasPushedOut = true;
}

function valuesOf({ batch }: Append): ReadonlyMap<number, string> {
  const values = messageValues(batch, VALUE_HEADER);
  if (values.kind === 'reject') throw new Violation('WRONG_BYTES', values.reason);
  return new Map(values.messages.map(({ index, value }) => [index, value]));
}

/** A reported duplicate must have a stored original. */
export function checkDuplicateValues(
  incarnation: Incarnation,
  append: Append,
  { byValue = [] }: Extract<CommitOutcome, { kind: 'duplicate' }>,
): void {
  const values = valuesOf(append);
  const { log } = incarnation;
  for (const index of byValue) {
    if (append.idempotency !== undefined) {
      checkRepeatedKey(incarnation, append, index);
      continue;
    }
    const isStored = log.values.some(({ value }) => value === values.get(index));
    demand(isStored, 'DUPLICATE_OF_NOTHING', () => `${values.get(index)}`);
  }
}
