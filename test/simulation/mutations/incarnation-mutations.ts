/** Breaks stream deletion, creation and settings updates (PROTOCOL R10, R11). */
import { always, type Mutation } from './mutation.ts';

const CREATE = 'lib/stores/aws/streams/create-stream.ts';
const CATALOG = 'lib/stores/aws/streams/aws-catalog.ts';
const LOADER = 'lib/stores/aws/streams/stream-loader.ts';
const TRANSACTION = '  const result = await deleteWithTombstone(';

export const INCARNATION_MUTATIONS: readonly Mutation[] = [
  {
    name: 'delete-any-incarnation',
    what: 'deletes a stream without checking its incarnation',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [always(CREATE, '#i = :id', "'")],
  },
  {
    name: 'delete-registry-first',
    what: 'deletes the registry item before the tail',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: CREATE,
        find: TRANSACTION,
        replace: `  await context.table.delete({ key: registryKey(name), ...sameIncarnation }, 'hint');
${TRANSACTION}`,
      },
    ],
  },
  {
    name: 'delete-tail-first',
    what: 'deletes the tail before the transaction that deletes the registry item and writes the tombstone',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: CREATE,
        find: TRANSACTION,
        replace: `  await context.table.delete({ key: tailKey(name), ...sameIncarnation }, 'hint');
${TRANSACTION}`,
      },
    ],
  },
  {
    name: 'same-id-again',
    what: 'reuses the id of a deleted stream when recreating it',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/services/streams/declare-stream.ts',
        find: 'streamId: streamId(random.hex128()),',
        replace: "streamId: streamId('0'.repeat(31) + name.length),",
      },
    ],
  },
  {
    name: 'grave-without-grace',
    what: 'deletes a tombstone as soon as a sweep finds no data',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: 'lib/stores/aws/maintenance/sweep-streams.ts',
        find: 'const TOMBSTONE_TTL_MS = 7 * 86_400_000;',
        replace: 'const TOMBSTONE_TTL_MS = 0;',
      },
    ],
  },
  {
    name: 'epoch-before-settings',
    what: 'advances the epoch before writing the settings',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: CATALOG,
        find: '  const saved = await writeUnderGeneration(',
        replace: `  await context.streams.advanceEpoch(stream, revision);
  const saved = await writeUnderGeneration(`,
      },
    ],
  },
  {
    name: 'epoch-behind-settings',
    what: 'applies newer settings under the previous epoch',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: LOADER,
        find: 'if (settings?.revision === tail.epoch) {',
        replace: 'if (settings !== undefined) {',
      },
    ],
  },
  {
    name: 'epoch-raised-by-nobody',
    what: 'waits for the writer of the settings to advance the epoch',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: LOADER,
        find: ': await this.#advanceEpoch(name, tail, settings.revision);',
        replace: ': await this.#dependencies.table.get(tailKey(name));',
      },
    ],
  },
  {
    name: 'settings-without-epoch',
    what: 'acknowledges a settings update without advancing the epoch',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [
      {
        file: CATALOG,
        find: 'await context.streams.advanceEpoch(stream, revision)',
        replace: 'true',
      },
    ],
  },
  {
    name: 'settings-over-other',
    what: 'overwrites a concurrent settings update',
    scenario: 'incarnations',
    seedsMax: 1_000,
    patches: [always(CATALOG, '#r = :expected', "'")],
  },
];
