/**
 * Uploads a commit's chunk object and large delayed bodies before anything references them
 * (PROTOCOL, invariant 1). A retry reuses the objects if their content is unchanged.
 */
import { encodeChunkObject, type ObjectPart } from '../../format/chunk-object.ts';
import { chunkObjectName } from '../../format/object-key.ts';
import { compareBytes, isSameUlid, type Ulid } from '../../format/ulid.ts';
import { StoreError } from '../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { putDelayedObject } from '../delayed/delayed-bodies.ts';
import { autoExpressPace } from '../express/auto-express.ts';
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
  stream: CachedStream,
  { plan, earlier }: { readonly plan: CommitPlan; readonly earlier: PutObject | undefined },
): Promise<PutObject> {
  const { tail } = stream;
  if (earlier && isUsable(earlier.ulid, tail) && isSameContent(earlier.plan, plan)) return earlier;

  const { streamId } = tail;
  const ulid = mintUlid(context, tail.horizon);
  const parts = plan.parts.map(({ part }) => part);
  const [, isExpress] = await Promise.all([
    putDelayedObject(context, plan.timers, { streamId, ulid }),
    parts.length > 0 && putChunks(context, stream, { ulid, parts }),
  ]);
  return { ulid, plan, isExpress };
}

/** Returns true if they are in the table. */
async function putChunks(
  context: AwsContext,
  stream: CachedStream,
  { ulid, parts }: { readonly ulid: Ulid; readonly parts: readonly ObjectPart[] },
): Promise<boolean> {
  const { tail, settings } = stream;
  const bytes = encodeChunkObject(parts);
  const isChosen = settings.storage_class === 'express';
  const fits = fitsExpress(parts, bytes);
  try {
    const pace = fits && (isChosen ? 'busy' : await autoExpressPace(context, stream, bytes.length));
    if (pace) {
      await putExpress(context, tail, { ulid, bytes, pace });
      context.metrics.expressWrites.add(1);
      return true;
    }
  } catch (error) {
    // A standard queue must not fail for the sake of a saving.
    if (isChosen || !(error instanceof StoreError)) throw error;
  }
  await context.objects.put(chunkObjectName({ streamId: tail.streamId, ulid }), bytes);
  return false;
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
