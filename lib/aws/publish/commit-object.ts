/**
 * Uploads a commit's chunk object and large delayed bodies before anything references them
 * (PROTOCOL, invariant 1). A retry reuses the objects if their content is unchanged.
 */
import { encodeChunkObject } from '../../format/chunk-object.ts';
import { chunkObjectName } from '../../format/object-key.ts';
import { compareBytes, isSameUlid, type Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { putDelayedObject } from '../delayed/delayed-bodies.ts';
import { fitsExpress, putExpress } from '../express/put-express.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { CommitPlan } from './commit-plan.ts';
import { mintUlid } from './mint-ulid.ts';

export interface PutObject {
  readonly ulid: Ulid;
  readonly plan: CommitPlan;
  /** Where the object was written. The settings may have changed since. */
  readonly isExpress: boolean;
}

export async function putCommitObject(
  context: AwsContext,
  { tail, settings }: CachedStream,
  { plan, earlier }: { readonly plan: CommitPlan; readonly earlier: PutObject | undefined },
): Promise<PutObject> {
  if (earlier && isUsable(earlier.ulid, tail) && isSameContent(earlier.plan, plan)) return earlier;

  const { streamId } = tail;
  const ulid = mintUlid(context, tail.horizon);
  const { parts, timers } = plan;
  const puts = [putDelayedObject(context, timers, { streamId, ulid })];
  let isExpress = false;
  if (parts.length > 0) {
    const content = parts.map(({ part }) => part);
    const bytes = encodeChunkObject(content);
    isExpress = settings.storage_class === 'express' && fitsExpress(content, bytes);
    if (isExpress) puts.push(putExpress(context, tail, { ulid, bytes }));
    else puts.push(context.objects.put(chunkObjectName({ streamId, ulid }), bytes));
  }
  await Promise.all(puts);
  return { ulid, plan, isExpress };
}

function isUsable(ulid: Ulid, { horizon, cancelled }: CachedStream['tail']): boolean {
  return compareBytes(horizon, ulid) < 0 && !cancelled.some((fenced) => isSameUlid(fenced, ulid));
}

function isSameContent(a: CommitPlan, b: CommitPlan): boolean {
  return contentOf(a) === contentOf(b);
}

/** Plans with the same fingerprint produce the same objects. */
function contentOf({ outcomes }: CommitPlan): string {
  return JSON.stringify(
    outcomes.map((outcome) => {
      if (outcome.kind !== 'stored' && outcome.kind !== 'held') return null;
      const { kind, duplicates, byValue, held, streamId } = outcome;
      return { kind, duplicates, byValue, held, streamId };
    }),
  );
}
