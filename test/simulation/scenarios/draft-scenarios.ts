/** Drafts (PROTOCOL R38) are written, merged, lost and collected while segments are sealed, packed and trimmed. */
import { spillWhile } from '../../../lib/stores/aws/publish/spill-refs.ts';
import { loadDrafts } from '../../../lib/stores/aws/segments/draft-list.ts';
import { draftSegment } from '../../../lib/stores/aws/segments/draft-segment.ts';
import { draftListKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { segmentObjectName } from '../../../lib/stores/format/object-key.ts';
import { STORM } from '../faults.ts';
import { BODY_BYTES } from '../oracle/message-body.ts';
import { deleteStream, trim } from './change-streams.ts';
import {
  collect,
  maintain,
  onStream,
  packAndCollect,
  packAnyway,
  remove,
  seal,
  spill,
} from './maintain.ts';
import { readPages } from './read-pages.ts';
import { REPLAY_SCENARIO } from './replay-scenario.ts';
import type { Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';
import { writeUnnamed } from './write-unnamed.ts';

const STALE_MS_END = 3_000;

/** Sometimes with a stale tail. */
async function draft(stage: Stage): Promise<void> {
  const waitMs = stage.chance.percent(30) ? stage.chance.below(STALE_MS_END) : 0;
  await onStream(stage, async ({ context }, stream) => {
    await context.clock.wait(waitMs, new AbortController().signal);
    await draftSegment(context, stream);
  });
}

async function loseDrafts(stage: Stage): Promise<void> {
  const index = stage.chance.below(4);
  await onStream(stage, async ({ context: { table, objects } }, { tail: { streamId } }) => {
    const lost = (await loadDrafts(table, streamId)).drafts[index];
    if (lost === undefined) await table.delete({ key: draftListKey(streamId) }, 'hint');
    else await objects.deleteMany([segmentObjectName({ ...lost, streamId, first: lost.base })]);
  });
}

/** Drafts keep up with the publishes, so they continue across the end of a segment without a gap. */
async function draftEachPublish(stage: Stage): Promise<void> {
  await writeUnnamed(stage);
  await onStream(stage, async ({ context }, stream) => {
    await spillWhile(context, stream, ({ refs }) => refs.length > 0);
  });
  await draft(stage);
  if (stage.chance.percent(70)) return;
  await seal(stage);
  await packAnyway(stage);
}

const SETTINGS = {
  streams: 1,
  services: 4,
  faults: { ...STORM, stall: 5, unavailable: 1, lostRequest: 1, crash: 0.2 },
  settings: ({ chance }) => ({ segment_max_bytes: (10 + chance.below(30)) * BODY_BYTES }),
  pauseMsEnd: 400,
};

export const DRAFT_SCENARIOS: readonly Scenario[] = [
  {
    ...SETTINGS,
    name: 'drafting',
    endsEarly: 10,
    cast: [
      { work: writeUnnamed, clients: 3, rounds: 16 },
      { work: spill, clients: 1, rounds: 12 },
      { work: draft, clients: 3, rounds: 16 },
      { work: loseDrafts, clients: 1, rounds: 4 },
      { work: seal, clients: 1, rounds: 8 },
      { work: packAnyway, clients: 1, rounds: 10 },
      { work: packAndCollect, clients: 1, rounds: 6 },
      { work: trim, clients: 1, rounds: 2 },
      { work: remove, clients: 1, rounds: 4 },
      { work: collect, clients: 1, rounds: 8 },
      { work: readPages, clients: 3, rounds: 6 },
    ],
  },
  {
    ...SETTINGS,
    name: 'drafting-closely',
    faults: { ...SETTINGS.faults, crash: 0 },
    waitsForResponses: true,
    cast: [
      { work: draftEachPublish, clients: 1, rounds: 24 },
      { work: readPages, clients: 1, rounds: 6 },
    ],
  },
  {
    ...SETTINGS,
    name: 'drafting-tasks',
    endsEarly: 30,
    cast: [
      { work: writeUnnamed, clients: 3, rounds: 16 },
      { work: maintain, clients: 2, rounds: 8 },
      { work: draft, clients: 1, rounds: 8 },
      { work: loseDrafts, clients: 1, rounds: 4 },
      { work: trim, clients: 1, rounds: 3 },
      {
        work: (stage) => (stage.chance.percent(30) ? deleteStream(stage) : trim(stage)),
        clients: 1,
        rounds: 2,
      },
      { work: readPages, clients: 2, rounds: 6 },
    ],
  },
  {
    ...REPLAY_SCENARIO,
    name: 'replaying-drafts',
    settings: (stage) => ({ ...SETTINGS.settings(stage), storage_class: 'express' }),
    cast: [...REPLAY_SCENARIO.cast, { work: draft, clients: 2, rounds: 20 }],
  },
];
