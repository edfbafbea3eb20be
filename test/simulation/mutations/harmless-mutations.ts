/**
 * Redundant safeguards: the simulation passes without any one of them, because another guarantee covers it.
 * They stay in the code as defense in depth.
 */
import { always, type Mutation } from './mutation.ts';

export interface HarmlessMutation extends Omit<Mutation, 'seedsMax'> {
  /** Why the program remains correct. */
  readonly since: string;
}

const SEAL = 'lib/aws/segments/seal-segments.ts';
const PACK = 'lib/aws/segments/pack-segment.ts';
const TURNS = 'lib/aws/segments/pack-segments.ts';
const REMOVE_PACKED = 'lib/aws/segments/remove-packed.ts';

export const HARMLESS_MUTATIONS: readonly HarmlessMutation[] = [
  {
    name: 'fence-of-another-incarnation',
    what: 'cancels an id without checking the stream incarnation',
    since: 'ids are never reused, and recovery rejects a response from another incarnation',
    scenario: 'incarnations',
    patches: [
      {
        file: 'lib/aws/publish/fence-ulid.ts',
        find: `'#i = :id AND #h < :ulid AND`,
        replace: `'(#i = :id OR attribute_exists(#k)) AND #h < :ulid AND`,
      },
    ],
  },
  {
    name: 'seal-before-chain-ends',
    what: 'seals without checking for a gap between the index and the tail',
    since: 'index items above the sealed end are never deleted, so no gap occurs',
    scenario: 'recovery',
    patches: [
      {
        file: SEAL,
        find: 'return segment?.end === tail.base && tail.refs[0]?.opensSegment',
        replace: 'return tail.refs[0]?.opensSegment',
      },
    ],
  },
  {
    name: 'seal-over-segment',
    what: 'overwrites an existing sealed segment',
    since: 'the same transaction checks the sealed end',
    scenario: 'recovery',
    patches: [{ file: SEAL, find: `condition: 'attribute_not_exists(#k)',`, replace: '' }],
  },
  {
    name: 'spill-more-than-known',
    what: 'removes refs that were appended after it read the tail',
    since: 'the existing index item contains exactly those refs, and the update checks the base',
    scenario: 'sealing',
    patches: [
      {
        file: 'lib/aws/publish/spill-refs.ts',
        find: 'if (spilled.length > tail.refs.length) return await streams.load(name);',
        replace: '',
      },
    ],
  },
  {
    name: 'value-over-another',
    what: 'writes a deduplication item unconditionally',
    since: 'every such commit checks and increments the value count in the tail',
    scenario: 'deduplicating-before-upgrade',
    patches: [
      {
        file: 'lib/aws/values/legacy-item.ts',
        find: "condition: 'attribute_not_exists(#k)' };",
        replace: '};',
      },
      always('lib/aws/values/legacy-item.ts', '#u = :read AND #n = :number', "'"),
    ],
  },
  {
    name: 'cancel-below-horizon',
    what: 'cancels an id below the horizon',
    since: 'the horizon already rejects the id, and its next advance removes the entry',
    scenario: 'recovery',
    patches: [always('lib/aws/publish/fence-ulid.ts', '#h < :ulid')],
  },
  {
    name: 'evict-version-goes-back',
    what: 'lowers the recorded version of the side item',
    since:
      'evictions take the oldest entries, so a later eviction includes those of an earlier one',
    scenario: 'evicting',
    patches: [always('lib/aws/publish/publisher-side.ts', '#v < :version', "'")],
  },
  {
    name: 'evict-tail-before-side',
    what: 'reads the tail before the side item',
    since: 'an entry moved by a concurrent eviction no longer matches its copy',
    scenario: 'evicting',
    patches: [
      {
        file: 'lib/aws/publish/publisher-side.ts',
        find: '  const side = await loadSide(table, streamId);\n  const stream = await streams.load(name);',
        replace:
          '  const stream = await streams.load(name);\n  const side = await loadSide(table, streamId);',
      },
    ],
  },
  {
    name: 'evict-any-incarnation',
    what: 'evicts publishers without checking the stream incarnation',
    since: 'an entry contains an offset and an id, so it differs between incarnations',
    scenario: 'incarnations',
    patches: [always('lib/aws/publish/publisher-side.ts', '#i = :id', "'")],
  },
  {
    name: 'created-without-grave',
    what: 'creates a stream after its tombstone was deleted',
    since: 'no request stays in flight for as long as tombstones are kept',
    scenario: 'incarnations',
    patches: [
      {
        file: 'lib/aws/streams/create-stream.ts',
        find: `'attribute_exists(#k) AND attribute_not_exists(#w)'`,
        replace: `'attribute_not_exists(#w)'`,
      },
    ],
  },
  {
    name: 'trim-any-first',
    what: 'sets the first retained offset without checking its previous value',
    since: 'a concurrent trim also increments the work version, which the update checks',
    scenario: 'retention',
    patches: [always('lib/aws/streams/change-tail.ts', '#t = :first')],
  },
  {
    name: 'epoch-set-not-raised',
    what: 'sets the epoch without checking that it increases',
    since: 'a concurrent epoch change also increments the work version, which the update checks',
    scenario: 'patching',
    patches: [always('lib/aws/streams/stream-loader.ts', '#e < :revision')],
  },
  {
    name: 'pack-nothing',
    what: 'appends a piece without checking that the segment exists',
    since: 'the check of the piece count also fails on a missing item',
    scenario: 'packing',
    patches: [{ file: PACK, find: 'attribute_exists(#k) AND size(#o)', replace: 'size(#o)' }],
  },
  {
    name: 'pack-over-missing',
    what: 'packs part of a segment when a chunk is missing',
    since:
      'a chunk is missing only if another process packed it or the segment and its item were dropped',
    scenario: 'packing',
    patches: [
      {
        file: PACK,
        find: "if (chunks === undefined) return { kind: 'incomplete', at: ref.base };",
        replace: 'if (chunks === undefined) break;',
      },
    ],
  },
  {
    name: 'pack-end-of-incomplete',
    what: 'advances the packed end past an incompletely packed segment',
    since: 'such a segment was dropped concurrently',
    scenario: 'packing',
    patches: [
      {
        file: TURNS,
        find: 'if (isComplete) await advancePackedEnd',
        replace: 'await advancePackedEnd',
      },
    ],
  },
  {
    name: 'pack-end-goes-back',
    what: 'lets the packed end move backwards',
    since: 'the packed end only avoids rereading packed segments',
    scenario: 'maintaining',
    patches: [
      always(TURNS, '#pe < :end'),
      // Without the comparison the write is not monotonic, and the table rejects a false resend policy.
      { file: TURNS, find: "'monotonic'", replace: "'hint'" },
    ],
  },
  {
    name: 'pack-without-lease',
    what: 'packs while another process holds the lease',
    since: 'safety depends on the check of the piece count, not on the lease',
    scenario: 'maintaining',
    patches: [always('lib/aws/segments/pack-segments.ts', '#lu < :now')],
  },
  {
    name: 'remove-packed-at-once',
    what: 'deletes the index of a segment immediately after packing it',
    since: 'the grace period only protects external readers that hold chunk URLs',
    scenario: 'history',
    patches: [{ file: REMOVE_PACKED, find: ' && packedMs <= agedMs', replace: '' }],
  },
  {
    name: 'remove-packed-above-base',
    what: 'deletes the index of a packed segment without checking the tail base',
    since: 'only refs below the base are ever sealed',
    scenario: 'packing',
    patches: [{ file: REMOVE_PACKED, find: ' && end <= tail.base', replace: '' }],
  },
  {
    name: 'read-gone-again',
    what: 'keeps a missing piece in its cache',
    since: 'only pieces of dropped segments are deleted, and the next read detects the drop',
    scenario: 'history',
    patches: [
      { file: 'lib/aws/read/read-chunks.ts', find: '    packed.evict(streamId);\n', replace: '' },
    ],
  },
  {
    name: 'upkeep-failure-not-left',
    what: 'schedules no retry when sealing fails after a commit',
    since: 'the commit that opens a segment has already scheduled that work',
    scenario: 'opening',
    patches: [
      {
        file: 'lib/aws/publish/maintain-tail.ts',
        find: '    await scheduleRetry(context, stream);\n',
        replace: '',
      },
    ],
  },
];
