/** The monthly quantities of a workload, shared by all bills. */
import { COMPRESSED_FROM_BYTES } from '../../stores/format/record-compression.ts';
import { workerPolls } from './worker-polls.ts';
import type { Workload } from './workload.ts';

/** The length of a billing month. */
export const HOURS_PER_MONTH = 730;
export const SECONDS_PER_MONTH = HOURS_PER_MONTH * 3_600;
export const GIB = 1024 ** 3;
const ASSUMED_KEYS = 10_000;
const MS_PER_MONTH = SECONDS_PER_MONTH * 1_000;

export interface Volume {
  readonly messages: number;
  readonly publishes: number;
  readonly gibIn: number;
  readonly gibOut: number;
  /** In the steady state. */
  readonly gibStored: number;
  /** Number of polls, including empty ones. */
  readonly polls: number;
  /** Polls that return messages. */
  readonly finds: number;
}

export function volumeOf(workload: Workload): Volume {
  const { messagesPerSecond, messageBytes, batch, streams, readers } = workload;
  const copies = copiesOf(workload);
  const messages = messagesPerSecond * SECONDS_PER_MONTH;
  const publishes = messages / batch;
  const gibIn = (messages * messageBytes) / GIB;
  const polls = (readers * streams * MS_PER_MONTH) / workload.readEveryMs;
  return {
    messages,
    publishes,
    gibIn,
    gibOut: gibIn * copies,
    gibStored: (gibIn * workload.retentionMs) / MS_PER_MONTH,
    polls,
    finds: workload.queue ? publishes * copies : Math.min(polls, publishes * readers),
    ...(workload.workLoops && readers > 0 && workLoopVolume(workload, publishes)),
  };
}

function workLoopVolume(workload: Workload, publishes: number): Pick<Volume, 'polls' | 'finds'> {
  const { streams, readers, batch, provisioned } = workload;
  const { emptyPerSecond, receivesPerSecond } = workerPolls(publishRate(workload) / readers, batch);
  const workerSeconds = streams * readers * SECONDS_PER_MONTH;
  return {
    polls: emptyPerSecond * workerSeconds,
    // A table that is too small refuses requests, so it is sized for a receive for each publish.
    finds: provisioned ? publishes : receivesPerSecond * workerSeconds,
  };
}

/** The partitions that one publish reaches on average, if its messages have different keys. */
export function reachedPartitions({ partitions = 1, batch }: Workload): number {
  return partitions * (1 - (1 - 1 / partitions) ** batch);
}

/** The workload as its partitions see it: each is a stream, and gets its part of a batch as a publish. */
export function dividedWorkload(workload: Workload): Workload {
  const { partitions = 1, ...rest } = workload;
  const batch = workload.batch / reachedPartitions(workload);
  return {
    ...rest,
    streams: workload.streams * partitions,
    batch,
    keys: keysOf(workload) / partitions,
  };
}

export function keysOf({ keys = ASSUMED_KEYS }: Workload): number {
  return keys;
}

/** An estimate with the framing of the records and the object. */
export function chunkBytes({ batch, messageBytes }: Workload): number {
  return batch * (messageBytes + 3) + 36;
}

export function chunkCompression(workload: Workload): number {
  return chunkBytes(workload) >= COMPRESSED_FROM_BYTES ? (workload.compression ?? 1) : 1;
}

/** How often each message is read. */
export function copiesOf({ queue, readers }: Workload): number {
  return queue ? Math.min(readers, 1) : readers;
}

/** Publishes a second to one stream. */
export function publishRate({ messagesPerSecond, batch, streams }: Workload): number {
  return messagesPerSecond / batch / streams;
}
