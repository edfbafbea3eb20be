/**
 * Checks that each idempotency key is stored once within its window, that only a repeat of the same message is left out,
 * and that only another message is refused (SPEC M9, M16, M17).
 */
import { effectiveSettings } from '../../../lib/core/log/settings.ts';
import { demand } from './violation.ts';

/** The table may delete an entry this long after its expiry, even for a request that began before. */
const KEPT_MS = 3_600_000;

/** Call when a part of a commit takes effect. Returns true if keys may have removed some of its messages. */
export function recordKeys({ incarnation, before, nowMs }, append, stored): boolean {
  const { idempotency, batch, timeMs } = append;
  if (idempotency === undefined) return false;
  const windowMs = effectiveSettings(incarnation.settings.get(before.epoch)).idempotency_window;
  const indexes = new Set(stored.map(({ index }) => index));
  const isWhole = idempotency.kind === 'request';
  demand(!isWhole || indexes.size === batch.count, 'NOT_ATOMIC', () => idempotency.key);
  for (let index = 0; index < (isWhole ? 1 : batch.count); index++) {
    const { key, digest } = keyAt(idempotency, index) ?? {};
    if (!indexes.has(index)) checkRepeatedKey(incarnation, append, index);
    else if (key !== undefined) {
      const earlier = incarnation.log.keys.get(key) ?? [];
      const expiresMs = Math.max(0, ...earlier.map((one) => one.expiresMs));
      const isFree = timeMs >= expiresMs || nowMs >= expiresMs + KEPT_MS;
      demand(isFree, 'KEY_STORED_TWICE', () => `${key} at ${timeMs}, kept until ${expiresMs}`);
      incarnation.log.keys.set(key, [...earlier, { expiresMs: timeMs + windowMs, digest }]);
    }
  }
  return true;
}

export function checkRepeatedKey({ log }, { idempotency, timeMs }, index): void {
  const { key, digest } = keyAt(idempotency, index) ?? {};
  const live = liveRecords(log, key, timeMs);
  const what = () =>
    `${key} with ${digest} at ${timeMs}, after ${JSON.stringify(log.keys.get(key))}`;
  demand(live.length > 0, 'KEY_LEFT_OUT', what);
  const isSame = live.some((one) => one.digest === digest);
  demand(isSame || idempotency.onReuse === 'keep_first', 'OTHER_MESSAGE_LEFT_OUT', what);
}

/** Whether each of the keys named another message, in the log or earlier in the request. */
export function areReused(log, { idempotency, timeMs }, reused): boolean {
  if (idempotency.onReuse !== undefined || reused.length === 0) return false;
  return reused.every(({ index, isInRequest }) => {
    const { key, digest } = keyAt(idempotency, index);
    const others = isInRequest
      ? idempotency.keys.filter((one) => one.key === key && one.index < index)
      : liveRecords(log, key, timeMs);
    return others.some((one) => one.digest !== digest);
  });
}

function liveRecords(log, key, timeMs) {
  return (log?.keys.get(key) ?? []).filter(({ expiresMs }) => timeMs < expiresMs);
}

function keyAt(idempotency, index) {
  if (idempotency.kind === 'request') return idempotency;
  return idempotency.keys.find((one) => one.index === index);
}
