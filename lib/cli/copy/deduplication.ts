/** Decides whether the destination's deduplication applies to a copy (SPEC CP5). */
import type { StreamInfo } from '../../client/stream.ts';
import { loadEach } from '../../health/loading.ts';
import type { Destination } from './destination.ts';

export function deduplicationHeader({
  effective_settings: settings,
}: StreamInfo): string | undefined {
  const value = settings['deduplication']?.value;
  const isSet = typeof value === 'object' && value !== null && 'header' in value;
  return isSet ? String(value.header) : undefined;
}

/** Whether the source has already judged the values by which the destination could skip a message. */
export async function isJudgedBySource(
  source: StreamInfo,
  { client, partitions }: Destination,
): Promise<boolean> {
  const header = deduplicationHeader(source);
  if (header === undefined) return false;
  const headers = await loadEach(partitions, undefined, async ({ stream }) =>
    deduplicationHeader(await client.stream(stream).describe()),
  );
  return headers.every((one) => one === header);
}
