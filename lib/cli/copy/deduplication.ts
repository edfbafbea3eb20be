/** Decides whether the destination's deduplication applies to a copy (SPEC CP5). */
import type { StreamInfo } from '../../client/resources/stream.ts';
import { loadEach } from '../../reports/loading.ts';
import type { Destination } from './destination.ts';

export function deduplicationHeader({
  effective_settings: settings,
}: StreamInfo): string | undefined {
  const value = settings['deduplication']?.value;
  const isSet = typeof value === 'object' && value !== null && 'header' in value;
  return isSet ? String(value.header) : undefined;
}

/** The header of each partition that deduplicates. */
export function destinationHeaders({ client, partitions }: Destination): Promise<string[]> {
  return loadEach(partitions, undefined, async ({ stream }) =>
    deduplicationHeader(await client.stream(stream).describe()),
  );
}

export interface DeduplicationPlan {
  /** The destination's deduplication must skip no message. */
  readonly keepsDuplicates: boolean;
  readonly warning?: string;
}

/** A source that deduplicates has already decided which messages with the same value belong in it. */
export async function planDeduplication(
  source: StreamInfo,
  destination: Destination,
): Promise<DeduplicationPlan> {
  const header = deduplicationHeader(source);
  if (header === undefined) return { keepsDuplicates: false };
  const headers = await destinationHeaders(destination);
  // The destination may gain deduplication during the run.
  if (headers.length === 0) return { keepsDuplicates: true };
  if (headers.some((one) => one !== header)) return { keepsDuplicates: false };
  return {
    keepsDuplicates: true,
    warning: `the source and the destination both deduplicate by ${header}, so this copy keeps duplicates; to let the destination skip those that are not yet copied, add --deduplicate`,
  };
}
