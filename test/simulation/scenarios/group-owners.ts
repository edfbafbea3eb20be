/** Clients that create, configure, seek and delete groups. */
import { groupId } from '../../../lib/core/groups/group.ts';
import { offset } from '../../../lib/core/log/ids.ts';
import { groupName, groupSettings } from '../../support/groups/stored-groups.ts';
import { look, someGroup } from './group.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';

const NAMES_END = 2;

export async function createGroup(stage: Stage, fixed = {}): Promise<void> {
  const stream = stage.stream();
  await stage.call((service) => createBy(stage, service, { stream, fixed }));
}

async function createBy(stage: Stage, { log, groups }: Service, { stream, fixed }): Promise<void> {
  const { chance } = stage;
  const state = await log.tail(stream);
  if (state === undefined) return;
  const { first, next } = state;
  await groups.create({
    name: groupName(`g${chance.below(NAMES_END)}`),
    groupId: groupId(`9${stage.newNumber().toString(16).padStart(31, '0')}`),
    streamId: state.streamId,
    settings: someSettings(stage, fixed),
    createdMs: stage.nowMs(),
    claimed: offset(first + chance.below(next - first + 1)),
    first,
  });
}

function someSettings({ chance }: Stage, fixed: object = {}) {
  return groupSettings({
    mode: chance.percent(25) ? 'single_active' : 'shared',
    ordering: chance.percent(30) ? 'key' : 'none',
    max_attempts: 1 + chance.below(3),
    backoff: { base: '1s', factor: 1, cap: '1s' },
    ...fixed,
  });
}

export async function changeGroup(stage: Stage): Promise<void> {
  const group = someGroup(stage);
  if (group === undefined) return;
  await stage.call(async (service) => {
    const loaded = await look(service, group);
    if (loaded === undefined) return;
    const { entry } = loaded.stored;
    const { mode, ordering } = entry.settings;
    const settings = someSettings(stage, { mode, ordering });
    await service.groups.saveSettings(entry, { settings, expected: entry.revision });
  });
}

export const seekGroup = (stage: Stage) => seekBy(stage, (work) => stage.call(work));
export const seekSlowly = (stage: Stage) => seekBy(stage, (work) => stage.callSlow(work));

async function seekBy(stage: Stage, call: Stage['call']): Promise<void> {
  const group = someGroup(stage);
  if (group === undefined) return;
  const share = stage.chance.below(101);
  await call(async (service) => {
    const loaded = await look(service, group);
    if (loaded === undefined) return;
    const { first, next, state } = loaded.view;
    const target = offset(first + Math.floor(((next - first) * share) / 100));
    const request = { epoch: state.epoch, target, first };
    await service.groups.seek(loaded.stored.entry, request);
  });
}

export async function deleteGroup(stage: Stage): Promise<void> {
  const group = someGroup(stage);
  if (group === undefined) return;
  await stage.call(async ({ groups }) => {
    await groups.remove(group.key);
  });
}

/** Call at the end, or maintenance would revisit their retention holds forever. */
export async function deleteGroups({ oracle }: Stage, { groups }: Service): Promise<void> {
  for (const { key } of oracle.groups.all()) await groups.remove(key);
}
