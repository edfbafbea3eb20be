/** Describes a stream's declared settings, effective settings and retained data. */
import { type EarlyEviction, earlyEviction } from '../../core/log/cache-turnover.ts';
import type { Offset, StreamId, StreamName } from '../../core/log/ids.ts';
import { LIST_LIMIT_MAX } from '../../core/log/limits.ts';
import type { Restorable } from '../../core/log/restores.ts';
import {
  effectiveSettings,
  formatSetting,
  SETTING_NAMES,
  type SettingName,
  type StreamSettings,
} from '../../core/log/settings.ts';
import { type SettingSource, settingSource } from '../../core/policies/applied-policy.ts';
import type { FormattedSetting } from '../../core/values/field-table.ts';
import type { StreamEntry } from '../../ports/catalog.ts';
import type { Groups, StoredGroup } from '../../ports/groups.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import { ignoreCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { assessRetention } from '../segments/assess-retention.ts';
import { explainHolds, type HoldingMessage } from '../segments/explain-holds.ts';
import type { RetentionExplanation } from '../segments/explain-retention.ts';
import { inWaves } from '../shared/in-waves.ts';
import { listCatalog } from '../shared/list-page.ts';
import { streamNotFound, wrongKind } from '../shared/log-error.ts';
import { type DeletionExplanation, explainDeletion } from './explain-deletion.ts';

export interface StreamDescription extends Restorable {
  readonly name: StreamName;
  readonly streamId: StreamId;
  readonly createdMs: number;
  readonly settings: { readonly [name: string]: FormattedSetting };
  readonly effectiveSettings: {
    readonly [name: string]: {
      readonly value: FormattedSetting;
      readonly source: SettingSource;
    };
  };
  /** Parsed, and with the values of its policy. */
  readonly storedSettings: StreamSettings;
  readonly first: Offset;
  readonly next: Offset;
  readonly messages: number;
  /** Logical bytes of the segments that hold a retained message. */
  readonly bytes: number;
  readonly segments: number;
  readonly oldestMs: number | null;
  readonly retention: RetentionExplanation;
  readonly holds: readonly HoldingMessage[];
  readonly deletion: DeletionExplanation | undefined;
  readonly earlyEviction: EarlyEviction | undefined;
  /** The first `GROUPS_SHOWN_MAX` group names, in order. */
  readonly groups: readonly string[];
}

export const GROUPS_SHOWN_MAX = 100;

export async function describeStream(
  components: Components,
  name: StreamName,
): Promise<StreamDescription> {
  const { catalog, log, groups, clock } = components;
  const [entry, state] = await Promise.all([catalog.load(name), log.tail(name)]);
  if (entry === undefined || state === undefined) throw streamNotFound(name);

  if (entry.settings.queue) throw wrongKind(name, 'queue', 'stream_not_found');
  const settings = effectiveSettings(entry.settings);
  const { streamId } = state;
  const [usage, named, deletion] = await Promise.all([
    log.usage(streamId),
    readableGroups(groups, streamId),
    explainDeletion(components, name, state),
  ]);
  const retention = await assessRetention(components, {
    name,
    state,
    settings,
    oldest: usage.oldest,
  });
  const holds = await explainHolds(components, name, retention.heldBy);
  return {
    ...describeEntry(entry),
    storedSettings: entry.settings,
    first: state.first,
    next: state.next,
    messages: state.next - state.first,
    bytes: usage.bytes,
    segments: usage.segments,
    oldestMs: usage.oldestMs ?? null,
    retention: { ...retention, why: [retention.why, ...holds.map(({ text }) => text)].join('; ') },
    holds,
    restores: state.restores,
    deletion,
    earlyEviction: earlyEviction(state, clock.nowMs()),
    groups: named.map(({ entry: { name: group } }) => group),
  };
}

/** The part of the description that needs only the catalog. */
function describeEntry({ name, streamId, createdMs, settings }: StreamEntry) {
  return {
    name,
    streamId,
    createdMs,
    ...describeSettings(settings),
  };
}

export function declaredSettings(settings: StreamSettings): object {
  return describeSettings(settings).settings;
}

export function describeSettings(settings: StreamSettings) {
  return { settings: shownSettings(settings), effectiveSettings: shownEffective(settings) };
}

function shownSettings(settings: StreamSettings): { [name: string]: FormattedSetting } {
  return shown((name) => {
    const value = settings[name];
    return value === undefined ? undefined : formatSetting(name, value);
  });
}

function shownEffective(settings: StreamSettings) {
  const inForce = effectiveSettings(settings);
  return shown((name) => ({
    value: formatSetting(name, inForce[name]),
    source: settingSource(name, settings[name], settings.policy),
  }));
}

function shown<Value>(show: (name: SettingName) => Value | undefined): { [name: string]: Value } {
  const members: { [name: string]: Value } = {};
  for (const name of SETTING_NAMES) {
    const value = show(name);
    if (value !== undefined) members[name] = value;
  }
  return members;
}

export async function listStreams({ catalog }: Components, query: ListQuery) {
  const { items, hasMore } = await listCatalog(catalog, 'stream', query);
  return { items: items.map(describeEntry), hasMore };
}

export interface Overview {
  /** `hasMore` when there are more streams than were counted. */
  readonly streams: { readonly count: number; readonly hasMore: boolean };
}

/** Counts streams up to one page, so that the cost stays bounded. */
export async function showOverview({ catalog }: Components): Promise<Overview> {
  const query = { prefix: '', startAfter: '', limit: LIST_LIMIT_MAX };
  const { items, hasMore } = await listCatalog(catalog, 'stream', query);
  return { streams: { count: items.length, hasMore } };
}

/** Leaves out damaged groups, whose own requests report the damage. */
async function readableGroups(groups: Groups, streamId: StreamId): Promise<readonly StoredGroup[]> {
  const query = { prefix: '', startAfter: '', limit: GROUPS_SHOWN_MAX };
  const all = await groups.list(streamId, query).catch(ignoreCorrupt);
  if (all) return all;
  const loaded = await inWaves(await groups.names(streamId, query), ({ name }) =>
    groups.load(streamId, name).catch(ignoreCorrupt),
  );
  return loaded.flatMap((group) => group ?? []);
}

/** Rejects unless the store can serve requests (SPEC FD7). */
export async function checkReady(components: Components): Promise<void> {
  await listStreams(components, { prefix: '', startAfter: '', limit: 1 });
  await components.disk?.checkWrites();
}
