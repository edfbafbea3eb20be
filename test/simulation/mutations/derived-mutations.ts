/** Breaks derived bundles (PROTOCOL R46). Each is detected only if the scenario's streams get some. */
import type { Patch } from '../patches.ts';
import type { Mutation } from './mutation.ts';

const WRITER = 'lib/stores/aws/publish/derive-bundle.ts';

function mutation(name: string, what: string, ...patches: readonly Patch[]): Mutation {
  return { name, what, scenario: 'deriving', seedsMax: 300, patches };
}

export const DERIVED_MUTATIONS: readonly Mutation[] = [
  mutation('derived-reversed', 'bundles chunks in the wrong order', {
    file: WRITER,
    find: 'loaded.flat()',
    replace: 'loaded.flat().reverse()',
  }),
  mutation('derived-required', 'takes a missing derived bundle for lost messages', {
    file: 'lib/stores/aws/read/chunk-reader.ts',
    find: 'matchesRef(chunks, ref)) ? loaded : undefined',
    replace: 'matchesRef(chunks, ref)) ? loaded : request.refs.map((ref) => [ref, undefined])',
  }),
  mutation('derived-kept', 'does not collect derived bundles', {
    file: 'lib/stores/aws/collection/list-objects.ts',
    find: 'unneededChunks(step, passed)',
    replace: 'unneededChunks(step, passed.filter(({ bundled }) => !bundled))',
  }),
];
