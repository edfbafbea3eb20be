/** Loads a queue, and records a sample for the plots. */
import type { QueueInfo } from '../../client/connect.ts';
import { diagnoseQueue, type Finding } from '../../health/diagnosis.ts';
import { record, type Sample } from '../health/history.ts';
import { client } from '../shared/session.ts';

export async function loadQueue(
  name: string,
): Promise<{ info: QueueInfo; findings: Finding[]; samples: readonly Sample[] }> {
  const info = await client.queue(name).describe();
  const { depth, oldest_age_ms: oldestMs } = info;
  return {
    info,
    findings: diagnoseQueue(info, false),
    samples: record(info.queue_id, { total: depth, size: depth, lag: oldestMs / 1_000 }),
  };
}
