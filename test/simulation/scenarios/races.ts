/**
 * Scripts for races that random scheduling reaches only once in hundreds of seeds. A script fixes the order of the
 * critical requests and the seed chooses the rest. The oracle checks every step.
 */

import type { OffsetChange } from '../../../lib/core/consumers/stored-offset.ts';
import { exchangeId } from '../../../lib/core/exchanges/exchange.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { scheduleRemoval } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { packPiece } from '../../../lib/stores/aws/segments/pack-segment.ts';
import { sealedSegments } from '../../../lib/stores/aws/segments/stream-segments.ts';
import { at, consumerName, publisherName } from '../../support/batches.ts';
import { binding, exchangeName, settingsOf } from '../../support/exchanges/exchange-steps.ts';
import { publish } from '../oracle/check-outcomes.ts';
import type { Request } from '../oracle/oracle.ts';
import { demand } from '../oracle/violation.ts';
import { createStream, deleteStream } from './change-streams.ts';
import { forget, setOffset } from './consume.ts';
import type { Interceptor, TableCall } from './intercept.ts';
import { maintain, onStream, remove, removeIndex, seal, spill } from './maintain.ts';
import { routeAndPublish } from './route.ts';
import type { Work } from './scenario.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';

type ServiceWork = (service: Service) => Promise<unknown>;

/** Recovery reads the tail, schedules a task, fences the id and queries the index. */
const RECOVERY_REQUESTS = 4;
/** Longer than the delay of a segment task plus any clock skew. */
const TASK_DUE_MS = 60_000;
const EXCHANGE = exchangeName('e');

/**
 * A commit times out and arrives before one of the requests of its recovery. Other services then move its ref to the
 * index and sometimes drop it (PROTOCOL R1).
 */
export async function commitDuringRecovery(stage: Stage): Promise<void> {
  const { chance } = stage;
  let requestsLeft = chance.below(RECOVERY_REQUESTS);
  let hasTimedOut = false;
  let sendCommit: (() => Promise<unknown>) | undefined;
  const interceptor: Interceptor = async (call, send) => {
    if (!hasTimedOut && isCommit(call)) {
      hasTimedOut = true;
      sendCommit = send;
      throw new StoreError('the commit timed out', { kind: 'timeout', sideEffects: 'possible' });
    }
    if (sendCommit !== undefined && requestsLeft-- === 0) {
      await sendCommit();
      await (chance.percent(50) ? spill(stage) : dropSegments(stage));
    }
    return await send();
  };
  await stage.callIntercepted(interceptor, publishing(stage));
}

/**
 * A named publisher's commit times out, and its fencing token is replaced before the retry. The commit arrives after
 * the token is set again (PROTOCOL R1).
 */
export async function commitAfterTokenReturns(stage: Stage): Promise<void> {
  const publisher = { name: publisherName(`p${stage.newNumber()}`), ids: [1] };
  const setToken = (token: string) =>
    onStream(stage, async ({ log }, { tail }) => {
      await log.setFencingToken(tail.streamId, token);
    });
  await createStream(stage);
  await setToken('a');
  let sendCommit: (() => Promise<unknown>) | undefined;
  await stage.callIntercepted(
    timingOutCommit(async (send) => {
      sendCommit = send;
      await setToken('b');
    }),
    publishing(stage, { publisher, fencingToken: 'a' }),
  );
  await setToken('a');
  await sendCommit();
}

/**
 * A named publisher's commit is stored, but its response is lost. Before the retry, a newer epoch fences the publisher
 * and the ref moves to the index (PROTOCOL R1).
 */
export async function commitBeforeNewEpoch(stage: Stage): Promise<void> {
  const name = publisherName(`p${stage.newNumber()}`);
  await createStream(stage);
  await stage.callIntercepted(
    timingOutCommit(async (send) => {
      await send();
      await stage.call(publishing(stage, { publisher: { name, ids: [2], epoch: 2 } }));
      await spill(stage);
    }),
    publishing(stage, { publisher: { name, ids: [1], epoch: 1 } }),
  );
}

/** A writer is about to seal a segment while other services seal, drop and remove that segment (PROTOCOL R3). */
export async function sealDroppedSegment(stage: Stage): Promise<void> {
  await publishOne(stage);
  const resumeWriter = await suspend(stage, isTransaction, publishing(stage));
  await dropSegments(stage);
  await resumeWriter();
}

/** Packs a random subset of the sealed segments, then removes the index items of the packed ones (PROTOCOL R5). */
export async function packWithGaps(stage: Stage): Promise<void> {
  await repeat(stage, publishOne, 5);
  await onStream(stage, async ({ context }, stream) => {
    const { streamId, first } = stream.tail;
    await scheduleRemoval(context, streamId);
    for await (const segment of sealedSegments(context.table, streamId, first)) {
      if (segment.packedMs === undefined && stage.chance.percent(60)) {
        await packPiece(context, stream, segment);
      }
    }
  });
  await removeIndex(stage);
}

/**
 * A writer schedules the task for a closing segment. A maintainer runs the task and finds no work, and the writer
 * commits before the maintainer completes the task (PROTOCOL R14).
 */
export async function openDuringTask(stage: Stage): Promise<void> {
  await publishOne(stage);
  // An earlier task would hide the loss of the writer's task.
  await stage.pause(TASK_DUE_MS);
  await maintain(stage);
  const resumeWriter = await suspend(stage, isCommit, publishing(stage));
  await stage.pause(TASK_DUE_MS);
  const resumeMaintainer = await suspend(stage, isTaskCompletion, maintaining);
  await resumeWriter();
  await resumeMaintainer();
}

/** Clients delete stored offsets after an eviction has chosen its victims (PROTOCOL R16). */
export async function deleteDuringEviction(stage: Stage): Promise<void> {
  await publishOne(stage);
  await repeat(stage, setOffset, 8);
  await stage.pause(TASK_DUE_MS);
  const resumeMaintainer = await suspend(stage, isTransaction, maintaining);
  await repeat(stage, forget, 2);
  await resumeMaintainer();
}

/** A write of an offset times out, and arrives after later requests have succeeded (PROTOCOL R16). */
export async function commitAfterRewind(stage: Stage): Promise<void> {
  const { chance } = stage;
  const name = consumerName('s0');
  const changing =
    (kind: OffsetChange['kind'] | 'remove', next = 0): ServiceWork =>
    async ({ log, consumers, process: { clock } }) => {
      const { streamId } = await log.tail(stage.stream());
      await consumers.load(streamId, name);
      if (kind === 'remove') await consumers.remove(streamId, name);
      else await consumers.save(streamId, name, { kind, next: at(next), nowMs: clock.nowMs() });
    };
  await createStream(stage);
  await publishOne(stage);
  await stage.call(changing('set'));
  const isCreation = chance.percent(30);
  if (isCreation) await stage.call(changing('remove'));
  const kind = (['set', 'advance', 'remove'] as const)[chance.below(3)];
  const lateMethod = isCreation || kind === 'remove' ? 'transact' : 'update';
  let sendLate: (() => Promise<unknown>) | undefined;
  await stage.callIntercepted(
    async (call, send) => {
      if (sendLate === undefined && call.method !== lateMethod) return await send();
      sendLate ??= send;
      throw new StoreError('the write timed out', { kind: 'timeout', sideEffects: 'possible' });
    },
    changing(kind, 1),
  );
  await stage.call(changing('set'));
  if (isCreation) await stage.call(changing('remove'));
  await sendLate();
  await onStream(stage, async ({ consumers }, { tail }) => {
    const next = (await consumers.load(tail.streamId, name))?.next;
    demand(
      next === (isCreation ? undefined : 0),
      'OFFSET_LOST',
      () => `${name} at ${next} after a late ${kind}`,
    );
  });
}

/** A stream is created and bound again while a publish prunes the binding to its deleted predecessor (PROTOCOL R13). */
export async function bindDuringPruning(stage: Stage): Promise<void> {
  const entry = {
    name: EXCHANGE,
    exchangeId: exchangeId(stage.chance.hex128()),
    settings: settingsOf('fanout'),
    createdMs: stage.nowMs(),
  };
  await stage.call(({ exchanges }) => exchanges.create(entry));
  await bindStream(stage);
  await deleteStream(stage);
  const resumePublisher = await suspend(stage, isTransaction, (service) =>
    routeAndPublish(stage, service, { name: EXCHANGE, key: '', count: 1 }),
  );
  await createStream(stage);
  await bindStream(stage);
  await resumePublisher();
}

/**
 * Runs `work` on a new service until it is about to send the first matching request, or until it ends. The returned
 * function sends that request and waits for the rest of the work.
 */
async function suspend(
  stage: Stage,
  matches: (call: TableCall) => boolean,
  work: ServiceWork,
): Promise<() => Promise<void>> {
  const reached = Promise.withResolvers<void>();
  const resumed = Promise.withResolvers<void>();
  const ended = stage.callIntercepted(async (call, send) => {
    if (matches(call)) {
      reached.resolve();
      await resumed.promise;
    }
    return await send();
  }, work);
  await Promise.race([reached.promise, ended]);
  return async () => {
    resumed.resolve();
    await ended;
  };
}

/** The first commit times out after `meanwhile`, which decides whether and when it arrives. */
function timingOutCommit(meanwhile: (send: () => Promise<unknown>) => Promise<void>): Interceptor {
  let hasTimedOut = false;
  return async (call, send) => {
    if (hasTimedOut || !isCommit(call)) return await send();
    hasTimedOut = true;
    await meanwhile(send);
    throw new StoreError('the commit timed out', { kind: 'timeout', sideEffects: 'possible' });
  };
}

/** The first update of a publish that is never resent. */
function isCommit(call: TableCall): boolean {
  return call.method === 'update' && call.args[1] === 'once';
}

function isTransaction({ method }: TableCall): boolean {
  return method === 'transact';
}

function isTaskCompletion(call: TableCall): boolean {
  return call.method === 'update' && call.args[0].update.startsWith('SET #w =');
}

function publishing(stage: Stage, options: Partial<Request> = {}): ServiceWork {
  const request = { stream: stage.stream(), count: 1, timeMs: stage.nowMs(), ...options };
  return ({ log }) => publish(stage.oracle, log, [request]);
}

function maintaining({ maintenance }: Service) {
  return maintenance.run(new AbortController().signal);
}

async function publishOne(stage: Stage): Promise<void> {
  await stage.call(publishing(stage));
}

/** Closes the active segment, then drops all messages and removes their segment and index items. */
async function dropSegments(stage: Stage): Promise<void> {
  await publishOne(stage);
  await seal(stage);
  await onStream(stage, async ({ log }, { tail }) => {
    await log.trim(tail.streamId, 'next');
  });
  await remove(stage);
}

async function bindStream(stage: Stage): Promise<void> {
  await onStream(stage, async ({ exchanges }, { name, tail }) => {
    const entry = await exchanges.load(EXCHANGE);
    if (entry === undefined) return;
    await exchanges.bind(entry, binding({ kind: 'stream', name, id: tail.streamId }, ''));
  });
}

async function repeat(stage: Stage, work: Work, times: number): Promise<void> {
  for (let time = 0; time < times; time++) await work(stage);
}
