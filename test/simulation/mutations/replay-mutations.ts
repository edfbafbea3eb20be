/** Breaks the reads of bundles and the read-ahead of packed pieces (PROTOCOL R8, R26). */
import type { Patch } from '../patches.ts';
import type { Mutation } from './mutation.ts';

const CHUNKS = 'lib/stores/aws/read/chunk-reader.ts';
const AHEAD = 'lib/stores/aws/read/read-ahead.ts';

function mutation(name: string, what: string, ...patches: readonly Patch[]): Mutation {
  return { name, what, scenario: 'replaying', seedsMax: 300, patches };
}

export const REPLAY_MUTATIONS: readonly Mutation[] = [
  mutation('late-bundle-lost', 'does not look in the table when a flush is late', {
    file: CHUNKS,
    find: 'new Replacement(groupRequests(refs, () => undefined))',
    replace: 'refs.map((ref) => [ref, undefined])',
  }),
  mutation('late-bundle-passed', 'continues with the objects after a missing bundle', {
    file: CHUNKS,
    find: 'groupRequests(refs, () => undefined)',
    replace: '[]',
  }),
  mutation('late-bundle-restarts', 'packs the refs of a missing bundle twice', {
    file: CHUNKS,
    find: 'groupRequests(refs, () => undefined)',
    replace: '[refs, refs].flatMap((some) => groupRequests(some, () => undefined))',
  }),
  mutation('late-flush-never-comes', 'ignores a late flush that happens during the read', {
    file: CHUNKS,
    find: 'const indexed = ref.bundle',
    replace: 'if (isItemFirst) return []; const indexed = ref.bundle',
  }),
  mutation('ahead-passes-failed', 'passes over a piece that it failed to read ahead', {
    file: AHEAD,
    find: 'piece).catch(() => {});',
    replace: 'piece).catch(() => page.skipTo(piece.end));',
  }),
  mutation('ahead-passes-dropped', 'passes over a piece that is dropped during a read-ahead', {
    file: AHEAD,
    find: 'index(page.range.streamId, piece)',
    replace: 'index(page.range.streamId, piece).then((index) => index ?? page.skipTo(piece.end))',
  }),
];
