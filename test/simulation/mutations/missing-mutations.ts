/** Gives up on messages whose object is missing, although nobody has accepted their loss (SPEC FD40, Q40, L14). */
import type { Mutation } from './mutation.ts';

const BODIES = 'lib/stores/aws/delayed/missing-bodies.ts';

const MISSING_AS_LOST = {
  file: 'lib/stores/aws/read/read-chunks.ts',
  find: 'throw missingError(context, stream.name, read.object);',
  replace: 'throw lostMessages(context, range, { first: read.object.base, end: read.object.end });',
};

export const MISSING_MUTATIONS: readonly Mutation[] = [
  {
    name: 'missing-dropped-by-queue',
    what: 'drops and counts the jobs of a missing object',
    scenario: 'missing-in-queue',
    seedsMax: 100,
    patches: [MISSING_AS_LOST],
  },
  {
    name: 'missing-passed-by-group',
    what: 'passes and counts the messages of a missing object',
    scenario: 'missing-in-group',
    seedsMax: 100,
    patches: [MISSING_AS_LOST],
  },
  {
    name: 'missing-body-dropped',
    what: 'drops and counts a delayed message whose object is missing',
    scenario: 'missing-bodies',
    seedsMax: 100,
    patches: [{ file: BODIES, find: '!(await isLossAccepted(objects, object))', replace: 'false' }],
  },
  {
    name: 'missing-body-blocks',
    what: 'leaves a delayed message whose object is missing in front of the others',
    scenario: 'missing-bodies',
    seedsMax: 100,
    patches: [
      {
        file: 'lib/stores/aws/delayed/choose-plan.ts',
        find: 'await postponeAwaited(context, awaited, { shard, nowMs });',
        replace: '',
      },
    ],
  },
];
