/**
 * The stream registry and settings (PROTOCOL R10, R11). The registry is one partition keyed by
 * name, so listings are strongly consistent and in byte order.
 */

import type { StreamId } from '../../../core/log/ids.ts';
import { effectiveSettings, type StreamSettings } from '../../../core/log/settings.ts';
import { partitionRef } from '../../../core/super-streams/super-stream.ts';
import type { Catalog, StreamEntry } from '../../../ports/catalog.ts';
import { withPossibleEffects } from '../../../ports/store-error.ts';
import type { AwsContext } from '../aws-context.ts';
import { setConsumerLimit } from '../consumers/consumer-counter.ts';
import { loadCountdown } from '../expiry/countdown-item.ts';
import { mintUlid } from '../publish/mint-ulid.ts';
import { familyOf, loadStanding } from '../restore/table-standing.ts';
import { numberValue } from '../shared/attribute.ts';
import { writeUnderGeneration } from '../shared/generations.ts';
import type { Item, Table } from '../shared/table.ts';
import { REGISTRY, registryKey, settingsKey, tailKey } from '../shared/table-key.ts';
import { listByName } from '../shared/table-reads.ts';
import { getAllConfirmed, getConfirmed } from '../shared/transaction-visibility.ts';
import {
  createStream,
  decodeRegistryEntry,
  deleteStream,
  type RegistryEntry,
} from './create-stream.ts';
import { decodeSettings, settingsValue } from './settings-item.ts';
import type { CachedStream } from './stream-loader.ts';

export function createAwsCatalog(context: AwsContext, copyId = ''): Catalog {
  const { table } = context;
  return {
    async load(name) {
      const item = await getConfirmed(table, registryKey(name));
      if (item === undefined) return undefined;
      const shown = await context.superStreams.shown([decodeRegistryEntry(item)]);
      const [entry] = await withSettings(table, shown);
      return entry;
    },
    create: (stream) => createStream(context, stream, { token: mintUlid(context) }),
    saveSettings: (streamId, change) => saveSettings(context, streamId, change),
    remove: (name, streamId) => deleteStream(context, name, streamId),
    countdown: (streamId) => loadCountdown(table, streamId),
    async list({ isNeeded = () => true, ...query }) {
      const entriesOf = (items: readonly Item[]) =>
        context.superStreams.shown(items.map(decodeRegistryEntry).filter(isNeeded));
      return await withSettings(table, await listByName(table, { k: REGISTRY, entriesOf }, query));
    },
    async storeId() {
      const standing = await loadStanding(table);
      return familyOf(standing, standing.storedName ?? '');
    },
    copyId: () => Promise.resolve(copyId),
  };
}

function publicEntry({ superStreamId, ...entry }: RegistryEntry) {
  const place = superStreamId && partitionRef(entry.name);
  return { ...entry, ...(place && { superStream: place.superStream }) };
}

/** Omits streams that were deleted concurrently. */
async function withSettings(
  table: Table,
  entries: readonly RegistryEntry[],
): Promise<readonly StreamEntry[]> {
  const items = await getAllConfirmed(
    table,
    entries.map(({ streamId }) => settingsKey(streamId)),
  );
  const settings = new Map(
    items.map((item) => {
      const { k } = item;
      return [k !== undefined && 'S' in k ? k.S : '', decodeSettings(item)] as const;
    }),
  );
  return entries.flatMap((entry) => {
    const stored = settings.get(settingsKey(entry.streamId).k);
    return stored === undefined ? [] : [{ ...publicEntry(entry), ...stored }];
  });
}

async function saveSettings(
  context: AwsContext,
  streamId: StreamId,
  change: SettingsChange,
): Promise<boolean> {
  const stream = await context.streams.loadById(streamId);
  if (stream === undefined || !(await saveRevision(context, stream, change))) return false;
  try {
    return await applyRevision(context, stream, change);
  } catch (error) {
    throw withPossibleEffects(error);
  }
}

/** Advances the tail's epoch, which invalidates commits planned under the old settings. */
async function applyRevision(
  context: AwsContext,
  stream: CachedStream,
  change: SettingsChange,
): Promise<boolean> {
  const { streamId } = stream.tail;
  const revision = change.expected + 1;
  if (!(await context.streams.advanceEpoch(stream, revision))) return false;
  const { consumer_limit: limit } = effectiveSettings(change.settings);
  if (limit !== effectiveSettings(stream.settings).consumer_limit) {
    // Invalidates counter updates planned under the old limit (PROTOCOL R16).
    await setConsumerLimit(context.table, streamId, { limit, revision });
  }
  return true;
}

interface SettingsChange {
  readonly settings: StreamSettings;
  readonly expected: number;
}

async function saveRevision(
  context: AwsContext,
  stream: CachedStream,
  change: SettingsChange,
): Promise<boolean> {
  const { streamId } = stream.tail;
  const revision = change.expected + 1;
  const settings = settingsValue(change.settings);
  const saved = await writeUnderGeneration(context, tailKey(stream.name), {
    kind: 'update',
    key: settingsKey(streamId),
    update: 'SET #r = :revision, #d = :settings',
    condition: '#r = :expected',
    values: {
      ':revision': numberValue(revision),
      ':settings': settings,
      ':expected': numberValue(change.expected),
    },
  });
  return saved.kind === 'done';
}
