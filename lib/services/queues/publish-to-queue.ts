/** Publishes one request directly to a queue, atomically (SPEC Q5). */

import type { Principal } from '../../core/access/permission.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { authorizeRedirects } from '../access/authorize.ts';
import type { Components } from '../components.ts';
import { delayMessages, planDelays } from '../delayed/delay-messages.ts';
import {
  notifyDelayed,
  type PublishRequest,
  type PublishResult,
  publishResultOf,
  rejectionError,
} from '../publish/publish-messages.ts';
import { queueNotFound } from '../shared/log-error.ts';
import { loadQueueStream } from '../streams/load-stream.ts';
import { appendToQueue } from './append-to-queue.ts';
import { enforceQueue, leaveToSchedule } from './enforce-queue.ts';

export interface QueuePublish extends Pick<PublishRequest, 'batch' | 'publisher' | 'delayed'> {
  readonly queue: StreamName;
  /** The caller has authorized it for the queue itself. */
  readonly principal: Principal;
}

export async function publishToQueue(
  components: Components,
  { queue, principal, batch: submitted, publisher, delayed = [] }: QueuePublish,
): Promise<PublishResult> {
  authorizeRedirects(principal, submitted);
  const stream = await loadQueueStream(components, queue);
  const { streamId, next } = stream;
  if (submitted.count === 0)
    return publishResultOf({ kind: 'duplicate', duplicates: 0, next, streamId }, []);
  const nowMs = components.clock.nowMs();
  const { batch, delays } = delayMessages(submitted, planDelays(delayed, nowMs), {
    nowMs,
    ids: components.delayedIds,
    removesHeader: false,
  });
  const append = {
    stream: queue,
    ifStreamId: streamId,
    batch,
    timeMs: nowMs,
    ...(publisher && { publisher }),
    ...(delays.length > 0 && { delays }),
  };
  const { outcome, needsSweep } = await appendToQueue(components, append, { stream });
  if (outcome.kind === 'reject')
    throw outcome.code === 'stream_not_found'
      ? queueNotFound(queue)
      : rejectionError(outcome, append);
  if (needsSweep) await enforceQueue(components, queue).catch(leaveToSchedule);
  const result = publishResultOf(outcome, delays);
  notifyDelayed(components, result);
  return result;
}
