/** Breaks packing, the cleanup after it, and reads of packed segments (PROTOCOL R4, R5, R7, R8). */
import { always, type Mutation } from './mutation.ts';

const PACK = 'lib/stores/aws/segments/pack-segment.ts';
const REMOVE = 'lib/stores/aws/segments/remove-packed.ts';
const COLLECT = 'lib/stores/aws/segments/collect-objects.ts';
const PIECES = 'lib/stores/aws/collection/unneeded-pieces.ts';
const SOURCE = 'lib/stores/aws/read/find-source.ts';
const SCAN = 'lib/stores/aws/collection/scan-index.ts';
const READ = 'lib/stores/aws/read/read-chunks.ts';

const MAY_GO = 'const mayGo = packedMs !== undefined && packedMs <= agedMs && end <= tail.base;';

/** The listing of pieces uses the segments as they were before this line. */
function readSegmentsBefore(line: string): Mutation['patches'] {
  return [
    {
      file: COLLECT,
      find: 'import { StepBudget }',
      replace: "import { sealedFrom } from './stream-segments.ts';\nimport { StepBudget }",
    },
    {
      file: COLLECT,
      find: line,
      replace: `const early = await Array.fromAsync(sealedFrom(table, streamId, 0));\n${line}`,
    },
    { file: COLLECT, find: 'runStep(step, ', replace: 'runStep({ ...step, early }, ' },
    {
      file: PIECES,
      find: 'await step.segments.holding(piece.first)',
      replace: 'step.early.find(({ first, end }) => first <= piece.first && piece.first < end)',
    },
  ];
}

export const PACKING_MUTATIONS: readonly Mutation[] = [
  {
    name: 'pack-below-fence',
    what: 'records a piece that may have been garbage collected',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [always(PACK, '#fn < :ulid', "'")],
  },
  {
    name: 'pack-before-object',
    what: 'records a piece before its upload completes',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [
      {
        file: PACK,
        find: 'await context.objects.put(segmentObjectName({ streamId, first: from, end, ulid }), bytes);',
        replace:
          'context.objects.put(segmentObjectName({ streamId, first: from, end, ulid }), bytes).catch(() => {});',
      },
    ],
  },
  {
    name: 'pack-behind-others',
    what: 'appends a piece after another packer has concurrently appended one',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [always(PACK, 'size(#o) = :known')],
  },
  {
    name: 'packed-too-early',
    what: 'marks a segment as packed after its first piece',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [
      {
        file: PACK,
        find: 'isLast: end === segment.end }); if (hasKeys)',
        replace: 'isLast: end > 0 }); if (hasKeys)',
      },
    ],
  },
  {
    name: 'remove-unpacked',
    what: 'deletes the index of an unpacked segment',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [{ file: REMOVE, find: MAY_GO, replace: 'const mayGo = end <= tail.base;' }],
  },
  {
    name: 'remove-partly-packed',
    what: 'deletes the index of a partly packed segment',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [
      {
        file: REMOVE,
        find: '{ first, end, packedMs } of',
        replace: '{ first, end, packedMs, pieces } of',
      },
      {
        file: REMOVE,
        find: MAY_GO,
        replace: 'const mayGo = pieces.length > 0 && end <= tail.base;',
      },
    ],
  },
  {
    name: 'remove-over-kept',
    what: 'deletes the index of unpacked segments between two packed ones',
    scenario: 'race-packing',
    seedsMax: 50,
    patches: [{ file: REMOVE, find: 'row.end !== first ||', replace: '' }],
  },
  {
    name: 'collect-without-fence',
    what: 'collects pieces that a packer may still record',
    scenario: 'race-collecting',
    seedsMax: 1_000,
    patches: [
      { file: COLLECT, find: '  await advanceFence(table, streamId, horizon);', replace: '' },
    ],
  },
  {
    name: 'collect-pieces-before-horizon',
    what: 'reads the referenced pieces before advancing the horizon and the fence',
    scenario: 'race-collecting',
    seedsMax: 1_000,
    patches: readSegmentsBefore('await advanceHorizon(table, stream, horizon);'),
  },
  {
    name: 'collect-pieces-before-fence',
    what: 'reads the referenced pieces after advancing the horizon but before the fence',
    scenario: 'race-collecting',
    seedsMax: 1_000,
    patches: readSegmentsBefore('await advanceFence(table, streamId, horizon);'),
  },
  {
    name: 'collect-all-pieces',
    what: 'collects pieces without checking whether a segment references them',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [{ file: PIECES, find: 'isSameUlid(ulid, piece.ulid)', replace: 'false' }],
  },
  {
    name: 'collect-first-pieces',
    what: 'collects the pieces of a partly packed segment',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [
      {
        file: PIECES,
        find: 'segment?.pieces.some(',
        replace: 'segment?.packedMs && segment.pieces.some(',
      },
    ],
  },
  {
    name: 'collect-partly-dropped',
    what: 'collects an object of which only some messages are dropped',
    scenario: 'history',
    seedsMax: 1_000,
    patches: [
      {
        file: SCAN,
        find: '(ref) => isRetained(ref, tail)',
        replace: '(ref) => ref.base >= tail.first',
      },
    ],
  },
  {
    name: 'keep-dropped-chunks',
    what: 'keeps the dropped chunks of a segment that is active or partly retained',
    scenario: 'history',
    seedsMax: 1_000,
    patches: [{ file: SCAN, find: '(ref) => isRetained(ref, tail)', replace: '() => true' }],
  },
  {
    name: 'pack-dropped',
    what: 'needs the dropped chunks of a segment to pack it',
    scenario: 'history',
    seedsMax: 1_000,
    patches: [{ file: PACK, find: 'droppedEnd > packedEnd(segment)', replace: 'false' }],
  },
  {
    name: 'pack-from-first',
    what: 'skips to the first retained offset, although that is inside a chunk',
    scenario: 'history',
    seedsMax: 1_000,
    patches: [
      {
        file: PACK,
        find: 'Math.min(end, segment.end)',
        replace: 'Math.min(tail.first, segment.end)',
      },
    ],
  },
  {
    name: 'read-segment-before-index',
    what: 'does not recheck the pieces when the index no longer covers an offset (3r2)',
    scenario: 'history',
    seedsMax: 1_000,
    patches: [
      {
        file: SOURCE,
        find: 'return range.from < tail.next ? await packedPiece(context, tail, range.from) : undefined;',
        replace: 'return undefined;',
      },
    ],
  },
  {
    name: 'read-index-only',
    what: 'does not fall back to packed pieces when an object is missing (3r1)',
    scenario: 'history',
    seedsMax: 1_000,
    patches: [
      {
        file: SOURCE,
        find: 'isListed ? undefined : await packedPiece(context, tail, from)',
        replace: 'undefined as Source | undefined',
      },
      {
        file: SOURCE,
        find: 'return range.from < tail.next ? await packedPiece(context, tail, range.from) : undefined;',
        replace: 'return undefined;',
      },
    ],
  },
  {
    name: 'read-packed-once',
    what: 'reports a concurrently packed chunk as lost without retrying (3r3)',
    scenario: 'history',
    seedsMax: 1_000,
    patches: [{ file: READ, find: 'const ATTEMPTS_MAX = 3;', replace: 'const ATTEMPTS_MAX = 1;' }],
  },
];
