/**
 * Random command sequences for groups: changes planned from current or stale snapshots, seeks, settings, removals and
 * retention. The changes need not be meaningful, because stores only check their conditions.
 */
import * as fc from 'fast-check';
import type { GroupKey } from '../../../lib/ports/groups.ts';
import { at, batchOfSize, idOf } from '../../support/batches.ts';
import {
  groupIdOf,
  groupName,
  groupSettings,
  hashOf,
  memberName,
} from '../../support/groups/stored-groups.ts';
import { append, STREAM } from '../contract-steps.ts';
import type { StoreUnderTest } from '../store-under-test.ts';
import { age, groupChange, plannedChange, type SeenGroup } from './group-plans.ts';
import { EVERYTHING, groupsOf } from './group-steps.ts';

const NAMES = ['g', 'h', 'ä'].map(groupName);
const MINUTE_MS = 60_000;
const SETTINGS = [
  groupSettings(),
  groupSettings({ mode: 'single_active', max_attempts: 2 }),
  groupSettings({ inactive_after: '1m' }),
];

const name = fc.constantFrom(...NAMES);
const settings = fc.constantFrom(...SETTINGS);
/** An index into everything created so far, biased towards the newest. */
const latest = fc.oneof({ weight: 5, arbitrary: fc.nat(2) }, { weight: 1, arbitrary: fc.nat(9) });

export const groupCommand = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('create' as const),
      name,
      settings,
      claimed: fc.nat(40),
      isStale: fc.nat(9).map((draw) => draw === 0),
    }),
  },
  {
    weight: 50,
    arbitrary: fc.record({ kind: fc.constant('change' as const), latest, change: groupChange }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('seek' as const),
      latest,
      age,
      target: fc.nat(40),
      isStale: fc.nat(9).map((draw) => draw === 0),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('settings' as const), latest, settings, age }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('name' as const), latest, order: fc.nat(4) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('remove' as const), latest }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('publish' as const), count: fc.nat(8) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('retain' as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('trim' as const), before: fc.nat(40) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('recreate' as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('maintain' as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('restart' as const) }) },
);

type Command = typeof groupCommand extends fc.Arbitrary<infer Value> ? Value : never;
type Of<Kind extends Command['kind']> = Extract<Command, { kind: Kind }>;

export interface GroupRun {
  store: StoreUnderTest;
  /** Groups and their snapshots, both newest first. */
  groups: readonly { readonly key: GroupKey; readonly seen: readonly SeenGroup[] }[];
  made: number;
  stream: number;
  nowMs: number;
}

export async function beginGroupRun(store: StoreUnderTest): Promise<GroupRun> {
  const run = { store, groups: [], made: 0, stream: 1, nowMs: 1_000 };
  await createStream(run);
  return run;
}

export async function performGroup(run: GroupRun, given: Command): Promise<unknown> {
  const { log, catalog } = run.store;
  const state = await log.tail(STREAM);
  const groups = groupsOf(run.store);
  const streamId = idOf(run.stream);
  switch (given.kind) {
    case 'create':
      return await create(run, given);
    case 'retain':
      return await log.retain(streamId, run.nowMs);
    case 'publish':
      return await log.commit([append(batchOfSize(given.count + 1, 9), { timeMs: run.nowMs })]);
    case 'trim':
      return await log.trim(streamId, at(Math.min(given.before, state?.next ?? 0)));
    case 'recreate':
      await catalog.remove(STREAM, streamId);
      run.stream++;
      return await createStream(run);
    case 'maintain':
      return await maintain(run);
    case 'restart':
      if (run.store.restart !== undefined) run.store = await run.store.restart();
      return undefined;
    default:
      break;
  }
  const known = run.groups[given.latest];
  if (known === undefined) return undefined;
  const { key, seen } = known;
  const entry = seen[0]?.entry;
  switch (given.kind) {
    case 'change':
      return await groups.change(key, plannedChange(given.change, seen));
    case 'seek':
      return await groups.seek(key, {
        epoch: seen[given.age]?.state.epoch ?? 1,
        target: at(given.target),
        first: at((state?.first ?? 0) + (given.isStale ? 1 : 0)),
      });
    case 'settings': {
      const { revision: expected = 1 } = seen[given.age]?.entry ?? {};
      return await groups.saveSettings(key, { settings: given.settings, expected });
    }
    case 'name':
      if (entry !== undefined) {
        await groups.saveMemberName(key, hashOf(given.order), memberName(`m${given.order}`));
      }
      return undefined;
    case 'remove':
      return await groups.remove(key);
  }
}

/** A segment has about ten messages, and two segments are retained. */
async function createStream({ store: { catalog }, stream }: Pick<GroupRun, 'store' | 'stream'>) {
  const settings = { segment_max_bytes: 60, max_length: 12 };
  return await catalog.create({ name: STREAM, streamId: idOf(stream), settings, createdMs: 7 });
}

async function create(run: GroupRun, given: Of<'create'>): Promise<unknown> {
  const { first = at(0) } = (await run.store.log.tail(STREAM)) ?? {};
  const key = { streamId: idOf(run.stream), groupId: groupIdOf(++run.made), name: given.name };
  const outcome = await groupsOf(run.store).create({
    ...key,
    settings: given.settings,
    createdMs: run.nowMs,
    claimed: at(given.claimed),
    first: at(first + (given.isStale ? 1 : 0)),
  });
  if (outcome === 'created') run.groups = [{ key, seen: [] }, ...run.groups];
  return outcome;
}

async function maintain(run: GroupRun): Promise<void> {
  run.nowMs += MINUTE_MS;
  run.store.clock?.set(run.nowMs);
  await run.store.maintenance?.run(new AbortController().signal);
  // Not every store applies retention by itself, so trigger it explicitly.
  await run.store.log.retain(idOf(run.stream), run.nowMs);
}

/** The observable state of the groups. Later changes are planned from these snapshots. */
export async function observeGroups(run: GroupRun): Promise<unknown> {
  const { log } = run.store;
  const state = await log.tail(STREAM);
  const groups = groupsOf(run.store);
  const streamId = idOf(run.stream);
  const listed = await groups.list(streamId, EVERYTHING);
  const seen = new Map<string, SeenGroup>();
  const shown: unknown[] = [];
  for (const { entry, state: now } of listed) {
    const rowsOf = async (kind: 'open' | 'dead') =>
      await groups.rows(entry, { kind, from: 0, limit: 100 });
    const [open, dead] = [await rowsOf('open'), await rowsOf('dead')];
    seen.set(entry.groupId, { entry, state: now, rows: [...open, ...dead] });
    const keys = Array.from({ length: 5 }, (_, order) => hashOf(order));
    const loaded = await groups.load(streamId, entry.name);
    shown.push({ loaded, open, dead, names: await groups.memberNames(entry, keys) });
  }
  run.groups = run.groups.map(({ key, seen: before }) => {
    const now = seen.get(key.groupId);
    return { key, seen: now === undefined ? before : [now, ...before].slice(0, 5) };
  });
  const holders = await groups.holders(streamId);
  return { first: state?.first, next: state?.next, listed, shown, holders };
}
