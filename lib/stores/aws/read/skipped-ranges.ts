/**
 * The offsets whose loss an operator has accepted (SPEC FD2), as one small object each. Readers list them only after
 * a read has failed. The damaged data stays in place, so a build that does not know them keeps reporting it.
 */
import type { StreamId } from '../../../core/log/ids.ts';
import {
  parseSkippedObjectName,
  skippedObjectName,
  skippedPrefix,
} from '../../format/object-key.ts';
import type { Damage, OffsetRange } from '../../format/segments/segment-damage.ts';
import { type Objects, objectNames } from '../shared/objects.ts';

/** Sorted by first offset. */
export async function loadSkipped(
  objects: Objects,
  streamId: StreamId,
): Promise<readonly OffsetRange[]> {
  const names = await Array.fromAsync(objectNames(objects, skippedPrefix(streamId)));
  return names.flatMap((name) => parseSkippedObjectName(name) ?? []);
}

export async function saveSkipped(
  objects: Objects,
  streamId: StreamId,
  { first, end, problem }: Damage,
): Promise<void> {
  await objects.put(skippedObjectName({ streamId, first, end }), new TextEncoder().encode(problem));
}
