/**
 * Step 4 of a publish: uploads a commit's chunk object and large delayed bodies before anything
 * references them (PROTOCOL, invariant 1). A retry reuses the objects if their content is unchanged.
 */

import { StoreError } from '../../../ports/store-error.ts';
import { encodeChunkObject, type ObjectPart } from '../../format/chunk-object.ts';
import { chunkObjectName } from '../../format/object-key.ts';
import { compareBytes, isSameUlid, type Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { putDelayedObject } from '../delayed/delayed-bodies.ts';
import { autoExpressPace } from '../express/auto-express.ts';
import { fitsExpress, putExpress } from '../express/put-express.ts';
import type { CachedStream } from '../streams/stream-loader.ts';
import type { StreamCommitPlan } from './commit-plan.ts';
import { mintUlid } from './mint-ulid.ts';
import type { PlannedCommit } from './planned-commit.ts';

interface StoredObject {
  readonly ulid: Ulid;
  /** Whether it is in the table instead of the bucket. The settings may have changed since. */
  readonly isExpress: boolean;
  readonly plan: StreamCommitPlan;
}

export class Uploader {
  readonly #context: AwsContext;
  /** The object of the latest attempt. */
  #object: StoredObject | undefined;

  constructor(context: AwsContext) {
    this.#context = context;
  }

  /** Returns the plan's object. `isNew` is false if an earlier attempt has uploaded it. */
  async put(commit: PlannedCommit): Promise<StoredObject & { readonly isNew: boolean }> {
    const earlier = this.#object;
    if (earlier && canReuse(earlier, commit)) return { ...earlier, isNew: false };
    this.#object = await putObject(this.#context, commit);
    return { ...this.#object, isNew: true };
  }

  /** Makes the next attempt use a new id, and so a new object. */
  discard(): void {
    this.#object = undefined;
  }
}

async function putObject(
  context: AwsContext,
  { stream, plan }: PlannedCommit,
): Promise<StoredObject> {
  const { streamId, horizon } = stream.tail;
  const ulid = mintUlid(context, horizon);
  const parts = plan.parts.map(({ part }) => part);
  const [, isExpress] = await Promise.all([
    putDelayedObject(context, plan.delayed, { streamId, ulid }),
    parts.length > 0 && putChunks(context, stream, { ulid, parts }),
  ]);
  return { ulid, isExpress, plan };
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

function canReuse({ ulid, plan }: StoredObject, commit: PlannedCommit): boolean {
  return isUsable(ulid, commit.stream.tail) && isSameContent(plan, commit.plan);
}

function isUsable(ulid: Ulid, { horizon, cancelled }: CachedStream['tail']): boolean {
  return compareBytes(horizon, ulid) < 0 && !cancelled.some((fenced) => isSameUlid(fenced, ulid));
}

function isSameContent(a: StreamCommitPlan, b: StreamCommitPlan): boolean {
  return contentOf(a) === contentOf(b);
}

/** Plans with the same fingerprint produce the same objects. */
function contentOf({ outcomes }: StreamCommitPlan): string {
  return JSON.stringify(
    outcomes.map((outcome) => {
      if (outcome.kind !== 'stored' && outcome.kind !== 'held') return null;
      const { kind, duplicates, byValue, held, streamId } = outcome;
      return { kind, duplicates, byValue, held, streamId };
    }),
  );
}
