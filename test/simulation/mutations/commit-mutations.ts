/** Breaks each clause of the commit condition (PROTOCOL R0, R1, R9, R11). */
import { always, type Mutation } from './mutation.ts';

const UPDATE = 'lib/stores/aws/publish/commit-update.ts';

export const COMMIT_MUTATIONS: readonly Mutation[] = [
  {
    name: 'commit-any-incarnation',
    what: 'commits without checking the stream incarnation',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${TAIL.streamId} = :id`)],
  },
  {
    name: 'commit-any-epoch',
    what: 'commits under superseded settings',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${TAIL.epoch} = :epoch`)],
  },
  {
    name: 'commit-below-horizon',
    what: 'commits an object that may have been garbage collected',
    scenario: 'retention',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${TAIL.horizon} < :ulid`)],
  },
  {
    name: 'commit-cancelled',
    what: 'commits under a cancelled id',
    scenario: 'publishing',
    seedsMax: 1_000,
    patches: [always(UPDATE, `NOT contains(\${TAIL.cancelled}, :ulid)`)],
  },
  {
    name: 'commit-without-room',
    what: 'commits to a tail that has reached its ref limit',
    scenario: 'publishing',
    seedsMax: 1_000,
    patches: [always(UPDATE, `size(\${TAIL.refs}) < :refsMax`)],
  },
  {
    name: 'commit-opens-twice',
    what: 'opens a segment that another commit already opened',
    scenario: 'sealing',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${TAIL.segmentFirstPlusOne} = :segment`)],
  },
  {
    name: 'commit-into-full-segment',
    what: 'commits to a segment that concurrent commits have filled',
    scenario: 'sealing',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${TAIL.bytes} < :fullAt`)],
  },
  {
    name: 'commit-any-offset',
    what: 'commits without checking the expected offset',
    scenario: 'publishing',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${TAIL.next} = :next`)],
  },
  {
    name: 'commit-any-token',
    what: 'commits without checking the fencing token',
    scenario: 'fencing',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${TAIL.fencingToken} = :token`)],
  },
  {
    name: 'commit-new-publisher-twice',
    what: 'treats a publisher as new after a concurrent commit added it to the tail',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [always(UPDATE, `attribute_not_exists(\${entry})`)],
  },
  {
    name: 'commit-without-side-version',
    what: 'treats a publisher as new after its concurrent eviction from the tail',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [{ file: UPDATE, find: 'if (needsSide)', replace: 'if (false)' }],
  },
  {
    name: 'commit-same-side-version-only',
    what: 'blocks new publishers after an interrupted eviction',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [{ file: UPDATE, find: '<= :side', replace: '= :side' }],
  },
  {
    name: 'commit-known-ids',
    what: 'stores publishing ids that a concurrent commit already stored',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${highestId} < :first\${index}`)],
  },
  {
    name: 'commit-older-epoch',
    what: 'stores messages from a superseded publisher epoch',
    scenario: 'fencing',
    seedsMax: 1_000,
    patches: [always(UPDATE, `\${epoch} <= :epoch\${index}`)],
  },
  {
    name: 'commit-before-object',
    what: 'commits before the object upload completes',
    scenario: 'publishing',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/publish/commit-object.ts',
        find: 'await context.objects.put(',
        replace: 'void context.objects.put(',
      },
    ],
  },
  {
    name: 'object-used-again',
    what: 'reuses an uploaded object for a commit with different content',
    scenario: 'publishers',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/publish/commit-object.ts',
        find: ' && isSameContent(plan, commit.plan)',
        replace: '',
      },
    ],
  },
];
