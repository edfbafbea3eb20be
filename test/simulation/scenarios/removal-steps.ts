/** Runs each part of a removal to its end. */
import type { AwsContext } from '../../../lib/stores/aws/aws-context.ts';
import { mintUlid } from '../../../lib/stores/aws/publish/mint-ulid.ts';
import { collectObjects } from '../../../lib/stores/aws/segments/collect-objects.ts';
import { removeDropped } from '../../../lib/stores/aws/segments/remove-dropped.ts';
import { removePacked } from '../../../lib/stores/aws/segments/remove-packed.ts';
import type { CachedStream } from '../../../lib/stores/aws/streams/stream-loader.ts';
import { demand } from '../oracle/violation.ts';

const STEPS_MAX = 500;

async function repeat(step: () => Promise<boolean>): Promise<void> {
  for (let steps = 1; await step(); steps++)
    demand(steps < STEPS_MAX, 'REMOVAL_FOREVER', () => `${steps} steps`);
}

export function removeAllDropped(context: AwsContext, stream: CachedStream): Promise<void> {
  return repeat(() => removeDropped(context, stream));
}

export function removeAllPacked(context: AwsContext, stream: CachedStream): Promise<void> {
  return repeat(async () => (await removePacked(context, stream)).hasMore);
}

/** Without the grace period. If a pass is saved, this finishes that one. */
export function collectNow(context: AwsContext, stream: CachedStream): Promise<void> {
  const horizon = mintUlid(context);
  return repeat(() => collectObjects(context, stream, { horizon, chunksUpTo: horizon }));
}
