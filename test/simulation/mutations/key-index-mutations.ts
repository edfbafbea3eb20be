/** Breaks the writing, reading and collection of key indexes (PROTOCOL R40). */
import type { Mutation } from './mutation.ts';

const INDEX = 'lib/stores/aws/segments/index-keys.ts';
const LIST = 'lib/stores/aws/segments/key-index-list.ts';
const BUILD = 'lib/stores/aws/segments/build-key-index.ts';
const READ = 'lib/stores/aws/read/read-key.ts';

function mutation(name, what, [file, find, replace, scenario = 'indexing']): Mutation {
  return { name, what, scenario, seedsMax: 1_000, patches: [{ file, find, replace }] };
}

export const KEY_INDEX_MUTATIONS: readonly Mutation[] = [
  mutation('index-skips-missing', 'passes over the offsets of a missing key index', [
    READ,
    '.catch(ignoreStoreError);\n      break;',
    '.catch(ignoreStoreError);\n      end = index.end;\n      break;',
  ]),
  mutation('index-skips-gap', 'passes over the offsets between two key indexes', [
    READ,
    'if (index.base > end) break;',
    '',
  ]),
  mutation('index-skips-dropped', 'passes over a dropped block that has the key', [
    READ,
    'if (chunks === undefined) return place.base;',
    'if (chunks === undefined) continue;',
  ]),
  mutation('index-skips-holding', 'passes over the block in which a read starts', [
    READ,
    'runs.slice(Math.max(holding, 0))',
    'runs.slice(holding + 1)',
  ]),
  mutation('index-skips-next-round', 'passes over the blocks for which a round has no room', [
    READ,
    'end: run.places[0].base }',
    'end: plan.end }',
  ]),
  mutation('index-trusts-unread', 'takes a piece that it could not read for one without keys', [
    BUILD,
    'isIndexed: !unread.has(piece)',
    'isIndexed: true',
  ]),
  mutation('index-over-unpacked', 'indexes pieces across a segment that is not packed', [
    INDEX,
    'if (piece.base !== pieces.at(-1)?.end) {',
    'if (false) {',
  ]),
  mutation('index-merges-over-gap', 'merges key indexes that are not consecutive', [
    INDEX,
    'index.end !== base || ',
    '',
  ]),
  mutation('index-lists-replaced', 'keeps a replaced key index in the list', [
    INDEX,
    ' && (one.end <= base || one.base >= end)',
    '',
  ]),
  mutation('index-keeps-dropped', 'keeps a key index of which all messages are dropped', [
    LIST,
    'indexes.filter(({ end }) => end > first)',
    'indexes',
  ]),
  mutation('index-for-ever', 'keeps the task although nothing is left to index', [
    'lib/stores/aws/maintenance/perform-task.ts',
    'await indexKeys(context, stream);',
    "await putDue(context, { kind: 'keys', streamId: stream.tail.streamId, dueMs: context.clock.nowMs() + 60_000 });",
    'indexing-tasks',
  ]),
];
