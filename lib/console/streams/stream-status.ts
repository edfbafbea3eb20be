/** Loads a stream with its readers, and records a sample for the plots. */
import type { ConsumerInfo, GroupInfo, StreamInfo } from '../../client/connect.ts';
import { loadEach, optional } from '../../health/loading.ts';
import { record, type Sample } from '../health/history.ts';
import { client } from '../shared/session.ts';

export const READERS_MAX = 100;

export interface StreamStatus {
  readonly info: StreamInfo;
  readonly groups: readonly GroupInfo[];
  readonly consumers: readonly ConsumerInfo[];
  readonly samples: readonly Sample[];
}

export async function loadStream(stream: string, signal: AbortSignal): Promise<StreamStatus> {
  const info = await client.stream(stream).describe();
  const groups = await loadEach(info.groups.slice(0, READERS_MAX), signal, (name) =>
    optional(client.group({ stream, name }).info()),
  );
  signal.throwIfAborted();
  const consumers = await Array.fromAsync(client.stream(stream).consumers({ limit: READERS_MAX }));
  const lag = Math.max(0, ...[...groups, ...consumers].map((reader) => reader.lag.messages));
  const samples = record(info.stream_id, { total: info.next, size: info.bytes, lag });
  return { info, groups, consumers, samples };
}
