/** The tag by which a read of another key can pass over a commit (PROTOCOL R39). */

import { recordHasKey, recordKey } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import type { ObjectPart } from '../../format/chunk-object.ts';
import { tagOfKey } from '../../format/tail-ref.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { StreamCommitPlan } from './commit-plan.ts';

/** Undefined unless all of the commit's messages have one key. A queue is never read by key. */
export function keyTagOf({
  stream,
  plan: { parts },
}: {
  readonly stream: CachedStream;
  readonly plan: StreamCommitPlan;
}): number | undefined {
  const key = parts[0] && recordKey(new VarintReader(parts[0].part.records));
  if (key === undefined || stream.settings.queue) return undefined;
  if (!parts.every(({ part }) => hasOnlyKey(part, key))) return undefined;
  return tagOfKey(key);
}

function hasOnlyKey({ records, count }: ObjectPart, key: Uint8Array): boolean {
  const reader = new VarintReader(records);
  for (let index = 0; index < count; index++) {
    if (!recordHasKey(reader, key)) return false;
    reader.skip(reader.next('record length'), 'record');
  }
  return true;
}
