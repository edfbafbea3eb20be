/** Puts a packer's steps between two calls of the collector, which random schedules rarely do (PROTOCOL R7, R44). */
import type { AwsContext } from '../../../lib/stores/aws/aws-context.ts';
import { scheduleRemoval } from '../../../lib/stores/aws/maintenance/due-work.ts';
import { packSegments } from '../../../lib/stores/aws/segments/pack-segments.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import type { CachedStream } from '../../../lib/stores/aws/streams/stream-loader.ts';
import { CALM } from '../faults.ts';
import { shortSegments } from './change-streams.ts';
import { onStream } from './maintain.ts';
import { collectNow } from './removal-steps.ts';
import type { Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';
import { writeUnnamed } from './write-unnamed.ts';

const { signal } = new AbortController();
const PUBLISHES_PER_RACE = 4;

type Race = (context: AwsContext, stream: CachedStream) => Promise<void>;

/** Calls `between` after the upload of a piece, and before the piece is recorded. */
async function packAround(
  context: AwsContext,
  stream: CachedStream,
  between: () => Promise<void>,
): Promise<void> {
  async function put(name: string, bytes: Uint8Array): Promise<void> {
    await context.objects.put(name, bytes);
    await context.clock.wait(1, signal);
    await between();
  }
  await packSegments({ ...context, objects: { ...context.objects, put } }, stream);
}

const recordAfterCollection: Race = (context, stream) =>
  packAround(context, stream, () => collectNow(context, stream));

const recordBeforeFence: Race = async (context, stream) => {
  const atFence = Promise.withResolvers<void>();
  let collecting: Promise<void> | undefined;
  const update: Table['update'] = async (request, resend) => {
    if (request.update.includes('#fn')) {
      atFence.resolve();
      await packing;
    }
    return await context.table.update(request, resend);
  };
  const packing = packAround(context, stream, async () => {
    collecting ??= collectNow({ ...context, table: { ...context.table, update } }, stream);
    await Promise.race([atFence.promise, collecting]);
  });
  await packing;
  await collecting;
};

const RACES: readonly Race[] = [recordAfterCollection, recordBeforeFence];

async function race(stage: Stage): Promise<void> {
  const publishes = 1 + stage.chance.below(PUBLISHES_PER_RACE);
  for (let count = 0; count < publishes; count++) await writeUnnamed(stage);
  const run = RACES[stage.chance.below(RACES.length)];
  await onStream(stage, async ({ context }, stream) => {
    await scheduleRemoval(context, stream.tail.streamId);
    await run(context, stream);
  });
}

export const COLLECTION_RACES: Scenario = {
  name: 'race-collecting',
  streams: 1,
  services: 1,
  faults: CALM,
  waitsForResponses: true,
  settings: shortSegments,
  cast: [{ work: race, clients: 1, rounds: 3 }],
};
