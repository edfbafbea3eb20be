/** Breaks the writing, reading, packing and collection of drafts (PROTOCOL R38). */
import type { Mutation } from './mutation.ts';

const DRAFT = 'lib/stores/aws/segments/draft-segment.ts';
const LIST = 'lib/stores/aws/segments/draft-list.ts';
const PACK = 'lib/stores/aws/segments/pack-segment.ts';
const BUILD = 'lib/stores/aws/segments/build-piece.ts';
const READ = 'lib/stores/aws/read/draft-reader.ts';

function mutation(name, what, [file, find, replace, scenario = 'drafting']): Mutation {
  return { name, what, scenario, seedsMax: 1_000, patches: [{ file, find, replace }] };
}

export const DRAFT_MUTATIONS: readonly Mutation[] = [
  mutation('draft-over-segments', 'continues drafting in a segment that has ended', [
    DRAFT,
    'const start = Math.max(segment.first, first);',
    'const start = first;',
  ]),
  mutation('draft-absorbs-sealed', 'merges a draft with one of the previous segment', [
    DRAFT,
    'draft.base >= (segment?.first ?? 0)',
    'true',
    'drafting-closely',
  ]),
  mutation('draft-keeps-dropped', 'keeps a draft of which some messages are dropped', [
    LIST,
    'return base >= first && end > packedEnd;',
    'return end > first && end > packedEnd;',
  ]),
  mutation('draft-keeps-packed', 'keeps a draft after its segment was packed', [
    LIST,
    'return base >= first && end > packedEnd;',
    'return base >= first;',
  ]),
  mutation('draft-skips-missing', 'passes over the messages of a missing draft', [
    READ,
    '    return false;\n  }',
    '    page.skipTo(draft.end);\n    return true;\n  }',
  ]),
  mutation('draft-pack-past-segment', 'packs a draft of the next segment', [
    PACK,
    'draft.end > segment.end || ',
    '',
    'drafting-closely',
  ]),
  mutation('draft-pack-whole', 'packs a whole draft although the piece starts inside it', [
    BUILD,
    'if (chunk.base !== next) continue;\n      add(chunk);\n      next += chunk.count;',
    'add(chunk);\n      next = chunk.base + chunk.count;',
  ]),
  mutation('draft-pack-despite-missing', 'goes on to the next input after a missing draft', [
    BUILD,
    'if (!isWhole) return { failedAt: draft.base };',
    '',
  ]),
  mutation('draft-merges-for-ever', 'ends a merged draft at the byte limit of a piece', [
    DRAFT,
    'bytesMax: Number.POSITIVE_INFINITY',
    'bytesMax: 1',
    'drafting-tasks',
  ]),
];
