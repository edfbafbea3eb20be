/** Changes of a super stream's retention race with each other and with its deletion (SPEC SS11, PROTOCOL R19). */

import { ANYONE as principal } from '../../../lib/core/access/permission.ts';
import { partitionsOf } from '../../../lib/core/super-streams/super-stream.ts';
import { changeSuperStream } from '../../../lib/services/super-streams/change-super-stream.ts';
import {
  declareSuperStream,
  deleteSuperStream,
} from '../../../lib/services/super-streams/super-streams.ts';
import { SUPER_STREAMS, settingsKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { decodeSettings } from '../../../lib/stores/aws/streams/settings-item.ts';
import { decodeSuperStream } from '../../../lib/stores/aws/super-streams/super-stream-item.ts';
import { STORM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import { Cluster, heardOf } from './cluster.ts';
import { interceptTable } from './intercept.ts';
import { createInstance } from './wake-scenario.ts';

/** Each change gives one of these a value that no other change has. */
const FIELDS = ['max_length', 'max_length_bytes'];
const VALUE_MIN = 1_000_000;
const POLL_MS_MIN = 100;
const POLL_MS_MAX = 600_000;

function begin(world, options) {
  const stage = Object.assign(new Cluster(world, options, createInstance), {
    oracle: { check: () => checkRecords(stage) },
    /** Every version of each item, by its key. */
    versions: new Map<string, object[]>(),
    unchecked: [],
    /** The id of a super stream, with a value that it has had. */
    shown: new Set<string>(),
  });
  world.table.watch(({ key, before, after }) => {
    if (after === undefined) return;
    stage.versions.set(key.k + key.s, [...(stage.versions.get(key.k + key.s) ?? []), after]);
    if (key.k === SUPER_STREAMS)
      stage.unchecked.push([before && decodeSuperStream(before), decodeSuperStream(after)]);
  });
  return stage;
}

/** The values that the field has had in each partition. */
function historiesOf(stage, { name, superStreamId, layout }, field: string) {
  return partitionsOf(name, superStreamId, layout).map(({ streamId }) => {
    const { k, s } = settingsKey(streamId);
    return stage.versions.get(k + s).map((item) => decodeSettings(item).settings[field]);
  });
}

function checkRecords(stage) {
  for (const [before, { entry, state }] of stage.unchecked.splice(0)) {
    if (state !== 'live') continue;
    const { name, superStreamId: id, settings } = entry;
    const isSame = before?.entry.superStreamId === id && before.state !== 'deleting';
    demand(isSame, 'CAME_BACK', () => name);
    const changed = FIELDS.filter((field) => settings[field] !== before.entry.settings[field]);
    demand(changed.length <= 1, 'CHANGE_UNDONE', () => name);
    for (const field of changed) {
      const isEverywhere = historiesOf(stage, entry, field).every((values) =>
        values.includes(settings[field]),
      );
      demand(isEverywhere, 'SHOWN_EARLY', () => `${field} of ${name}`);
      stage.shown.add(`${id} ${settings[field]}`);
    }
  }
}

/** Retries once an attempt has failed or crashed. Its writes may still arrive. Undefined for a missing super stream. */
async function insist(stage, work, interceptor = (_call, send) => send()) {
  for (;;) {
    const process = stage.world.process(`attempt ${stage.newNumber()}`);
    const table = interceptTable(process.table, interceptor);
    const task = process.run(() => heardOf(work(createInstance({ ...process, table }).components)));
    for (let ms = POLL_MS_MIN; task.state().kind === 'running' && !process.hasCrashed(); ms *= 2)
      await stage.pause(Math.min(ms, POLL_MS_MAX));
    const heard = task.state().result;
    if (heard?.kind === 'answer' || heard?.error.code?.endsWith('not_found')) return heard.result;
  }
}

async function change(stage, name: string, interceptor?) {
  const value = VALUE_MIN + stage.newNumber();
  const settings = { [FIELDS[stage.chance.below(FIELDS.length)]]: value };
  const work = (components) => changeSuperStream(components, name, { settings, reset: [] });
  const result = await insist(stage, work, interceptor);
  if (result === undefined) return;
  demand(stage.shown.has(`${result.entry.superStreamId} ${value}`), 'NOT_CHANGED', () => name);
}

function declare(stage, name: string) {
  const requested = { layout: { partitions: 2 }, settings: {} };
  return insist(stage, (one) => declareSuperStream(one, name, { principal, requested }));
}

async function recreate(stage, name: string) {
  await insist(stage, (components) => deleteSuperStream(components, name));
  await declare(stage, name);
}

async function race(stage) {
  const { chance } = stage;
  const name = `p${stage.newNumber()}`;
  const rival = () => (chance.percent(25) ? recreate : change)(stage, name);
  await declare(stage, name);
  let rivals = 2;
  const interrupt = async ({ method, args }, send) => {
    const isCritical = method === 'transact' || args[0].k === SUPER_STREAMS;
    if (isCritical && chance.percent(25) && rivals-- > 0) await rival();
    return await send();
  };
  await Promise.all([change(stage, name, interrupt), chance.percent(50) && rival()]);
}

function finish(stage) {
  for (const item of stage.world.table.items().filter(({ k }) => k.S === SUPER_STREAMS)) {
    const { entry, state } = decodeSuperStream(item);
    for (const field of state === 'live' ? FIELDS : [])
      for (const values of historiesOf(stage, entry, field))
        demand(values.at(-1) === entry.settings[field], 'PARTITIONS_DIFFER', () => entry.name);
  }
}

export const PARTITION_CHANGE_SCENARIO = {
  name: 'patching-partitions',
  // A change takes about fifty requests, and few would end in a storm.
  faults: { ...STORM, unavailable: 0.3, lostRequest: 0.3, lostAnswer: 0.5, stall: 0.5, crash: 0.3 },
  services: 0,
  begin,
  finish,
  cast: [{ work: race, clients: 1, rounds: 4 }],
};
