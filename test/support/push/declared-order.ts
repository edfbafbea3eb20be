/** What `handler()` declares in each response, for scripted handlers that stand for it. */
import type { PushCall } from '../../../lib/ports/push-caller.ts';
import { PUSH_BATCH_SIZE_MAX } from '../../../lib/wire/pushed-batch.ts';

export function declaredOrder(ordering: string): { keepsOrder?: true; keepsKeyOrder?: true } {
  if (ordering === 'stream') return { keepsOrder: true };
  return ordering === 'key' ? { keepsKeyOrder: true } : {};
}

/** The result of a call whose unlisted messages have succeeded. */
export function handlerResult({ ordering, mayGrow }: PushCall, failures = []) {
  const size = mayGrow && { maxBatchSize: PUSH_BATCH_SIZE_MAX };
  return { kind: 'done', failures, ...declaredOrder(ordering), ...size };
}
