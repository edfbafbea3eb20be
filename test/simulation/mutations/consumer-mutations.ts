/** Breaks the storage, counting and eviction of consumer offsets (PROTOCOL R16). */
import { always, type Mutation } from './mutation.ts';

const SAVE = 'lib/stores/aws/consumers/save-offset.ts';
const ITEM = 'lib/stores/aws/consumers/consumer-item.ts';
const COUNTER = 'lib/stores/aws/consumers/consumer-counter.ts';
const KEEP = 'lib/stores/aws/consumers/evict-consumers.ts';
const COMMIT = 'lib/services/consumers/commit-offset.ts';
const RESTORE = 'lib/services/streams/missed-restore.ts';

export const CONSUMER_MUTATIONS: readonly Mutation[] = [
  {
    name: 'raise-lowers',
    what: 'lets a late acknowledgement lower a stored offset',
    scenario: 'consuming',
    seedsMax: 1_000,
    patches: [always(ITEM, `\${CONSUMER.next} < :next`)],
  },
  {
    name: 'rewind-undone',
    what: 'lets a late write replace a newer offset',
    scenario: 'race-rewinding',
    seedsMax: 50,
    patches: [always(ITEM, `\${CONSUMER.tag} = :tag`)],
  },
  {
    name: 'checkpoint-keeps-tag',
    what: 'replaces an offset without changing its tag',
    scenario: 'race-rewinding',
    seedsMax: 50,
    patches: [{ file: ITEM, find: '= :newTag', replace: '= if_not_exists(#t, :newTag)' }],
  },
  {
    name: 'deleted-offset-returns',
    what: 'stores a first offset without the generation of its name',
    scenario: 'race-rewinding',
    seedsMax: 50,
    patches: [{ file: SAVE, find: 'storeFirst(guarded,', replace: 'storeFirst(context,' }],
  },
  {
    name: 'uncontended-set-skipped',
    what: 'treats a set as overwritten after its first conflict',
    scenario: 'consuming',
    seedsMax: 1_000,
    patches: [
      { file: SAVE, find: 'TAGS_UNTIL_OVERWRITTEN = 3', replace: 'TAGS_UNTIL_OVERWRITTEN = 1' },
    ],
  },
  {
    name: 'store-beyond-next',
    what: 'stores an offset beyond the end of the stream',
    scenario: 'consuming',
    seedsMax: 1_000,
    patches: [
      { file: SAVE, find: "if (change.next > next) return { kind: 'beyond', next };", replace: '' },
    ],
  },
  {
    name: 'first-over-first',
    what: 'overwrites an existing offset when it stores the first offset of a consumer',
    scenario: 'consuming',
    seedsMax: 1_000,
    patches: [always(SAVE, 'attribute_not_exists(#k)', "'")],
  },
  {
    name: 'count-past-limit',
    what: 'counts consumers past the limit without scheduling an eviction',
    scenario: 'consuming',
    seedsMax: 1_000,
    patches: [
      {
        file: COUNTER,
        find: '(#c < :limit AND',
        replace: '(attribute_exists(#k) OR #c < :limit AND',
      },
    ],
  },
  {
    name: 'over-limit-without-work',
    what: 'stores an offset over the consumer limit without scheduling an eviction',
    scenario: 'consuming',
    seedsMax: 1_000,
    patches: [
      {
        file: SAVE,
        find: '[put, countUp(streamId), dueStep(context, work)]',
        replace: '[put, countUp(streamId)]',
      },
    ],
  },
  {
    name: 'sweep-below-limit',
    what: 'evicts stored offsets when their count is already within the limit',
    scenario: 'race-eviction',
    seedsMax: 50,
    patches: [always(COUNTER, '#c >= :enough')],
  },
  {
    name: 'changed-limit-forgotten',
    what: 'keeps excess stored offsets after the consumer limit is lowered',
    scenario: 'limiting',
    seedsMax: 1_000,
    patches: [
      {
        file: KEEP,
        find: 'if (epoch === FIRST_EPOCH) return true;',
        replace: 'if (epoch >= FIRST_EPOCH) return true;',
      },
    ],
  },
  {
    name: 'consumers-of-deleted-stream',
    what: 'never deletes the stored offsets of a deleted stream',
    scenario: 'consuming',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/maintenance/sweep-streams.ts',
        find: '    consumerPartition(id),\n    publisherNameKey',
        replace: '    publisherNameKey',
      },
    ],
  },
  {
    name: 'cursor-time-inclusive',
    what: 'takes a message with the timestamp of a cursor for a later one',
    scenario: 'resuming',
    seedsMax: 200,
    patches: [{ file: RESTORE, find: 'timeMs: timeMs + 1 }', replace: 'timeMs }' }],
  },
  {
    name: 'cursor-time-ignored',
    what: 'continues a cursor at its offset although earlier messages are new',
    scenario: 'resuming',
    seedsMax: 200,
    patches: [{ file: RESTORE, find: 'newestMs <= timeMs ||', replace: 'true ||' }],
  },
  {
    name: 'cursor-past-end',
    what: 'keeps a cursor that is past the end of the stream',
    scenario: 'resuming',
    seedsMax: 200,
    patches: [{ file: RESTORE, find: 'offset(Math.min(end, next))', replace: 'offset(end)' }],
  },
  {
    name: 'cursor-back-one',
    what: 'takes a cursor back by only one message',
    scenario: 'resuming',
    seedsMax: 200,
    patches: [{ file: RESTORE, find: 'await firstLater(first)', replace: 'last - 1' }],
  },
  {
    name: 'commit-without-generation',
    what: 'stores a commit without a generation after a rewind',
    scenario: 'resuming',
    seedsMax: 200,
    patches: [{ file: COMMIT, find: 'generation = 0 }', replace: 'generation }' }],
  },
  {
    name: 'selection-replaced',
    what: 'lets a commit replace the selection of another reader',
    scenario: 'resuming',
    seedsMax: 200,
    patches: [
      { file: ITEM, find: `OR \${hasNone})`, replace: `OR \${hasNone} OR attribute_exists(#k))` },
    ],
  },
  {
    name: 'selection-outlives-seek',
    what: 'keeps a selection after a seek',
    scenario: 'resuming',
    seedsMax: 200,
    patches: [
      { file: ITEM, find: " && hexOf(item, 'h') === (decodeTag(item) ?? NO_TAG)", replace: '' },
    ],
  },
];
