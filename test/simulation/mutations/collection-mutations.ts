/** Breaks the steps that continue from saved progress (PROTOCOL R44, R45). */
import type { Mutation } from './mutation.ts';

const PASS = 'lib/stores/aws/collection/collection-pass.ts';
const SCAN = 'lib/stores/aws/collection/scan-index.ts';
const CHUNKS = 'lib/stores/aws/collection/unneeded-chunks.ts';

export const COLLECTION_MUTATIONS: readonly Mutation[] = [
  {
    name: 'resumed-scan-skipped',
    what: 'takes a saved scan for a complete one',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      {
        file: PASS,
        find: 'if (!isResumed) addSpan(',
        replace: 'if (isResumed) step.pass.scanFrom = step.pass.scanEnd;\nelse addSpan(',
      },
    ],
  },
  {
    name: 'resumed-with-new-bound',
    what: 'deletes chunks that are newer than the saved pass',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      {
        file: PASS,
        find: "ulidOf(Buffer.from(state.pass.chunksUpTo, 'hex'))",
        replace: 'collection.chunksUpTo',
      },
    ],
  },
  {
    name: 'pass-without-tail',
    what: 'leaves the refs of the tail out of a pass',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [{ file: PASS, find: 'placeRefs(tail, tail.refs)', replace: '[]' }],
  },
  {
    name: 'span-in-id-order',
    what: 'assumes that the first ref of a span has its oldest id',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      {
        file: SCAN,
        find: '  oldestMs = Math.min(oldestMs, timeMs);',
        replace: '  if (newestMs === 0) oldestMs = timeMs;',
      },
    ],
  },
  {
    name: 'merged-in-id-order',
    what: 'assumes that the lower of two spans has the older ids',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      { file: SCAN, find: 'Math.min(lower.oldestMs, upper.oldestMs)', replace: 'lower.oldestMs' },
    ],
  },
  {
    name: 'unknown-span-empty',
    what: 'deletes the chunks of a span that it could not read again',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [{ file: CHUNKS, find: '?.has(ulid) ?? true', replace: '?.has(ulid) ?? false' }],
  },
  {
    name: 'span-without-partly-dropped',
    what: 'leaves a partly dropped ref out of a span that it reads again',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      { file: CHUNKS, find: 'isRetained(ref, step.tail)', replace: 'ref.base >= step.tail.first' },
    ],
  },
  {
    name: 'span-never-read',
    what: 'keeps every orphan in the time of a saved span',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [{ file: CHUNKS, find: 'unread.length > 0', replace: 'false' }],
  },
  {
    name: 'progress-survives-restore',
    what: 'uses progress that was saved before a restore',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/segments/saved-progress.ts',
        find: 'restores?.at(-1)?.at ?? 0',
        replace: '0',
      },
    ],
  },
  {
    name: 'seal-with-other-totals',
    what: 'continues from the saved totals of another segment',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/segments/seal-segments.ts',
        find: 'saved?.first === first ? saved : undefined',
        replace: 'saved && { ...saved, first }',
      },
    ],
  },
  {
    name: 'seal-resumed-without-bytes',
    what: 'forgets the saved size of a segment',
    scenario: 'collecting',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/segments/seal-segments.ts',
        find: '? saved : undefined',
        replace: '? { ...saved, bytes: 0 } : undefined',
      },
    ],
  },
];
