/**
 * An operator restores tables, holds drills and goes back, while forgotten processes maintain any of the tables and
 * delete from their one bucket (PROTOCOL R42).
 */

import { ReplacedTable, StoreError } from '../../../lib/ports/store-error.ts';
import { TableUptime, UPTIME_KEY } from '../../../lib/stores/aws/maintenance/uptime-item.ts';
import { ReplacementGuard } from '../../../lib/stores/aws/restore/guard-replaced.ts';
import { adoptName, takeOver } from '../../../lib/stores/aws/restore/take-over.ts';
import { textValue } from '../../../lib/stores/aws/shared/attribute.ts';
import type { Item, ItemKey, Table } from '../../../lib/stores/aws/shared/table.ts';
import { guardLayout, LAYOUT_KEY } from '../../../lib/stores/aws/shared/table-layout.ts';
import { replacementRecordName } from '../../../lib/stores/format/object-key.ts';
import { decodeUptime } from '../../../lib/stores/format/stored-uptime.ts';
import { createChance } from '../chance.ts';
import { CALM, STORM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Process, World } from '../world.ts';
import { runOut } from './run-out.ts';

const MINUTE_MS = 60_000;
const IDLE_MS = 10 * MINUTE_MS;
const NAMES = ['first', 'second', 'third'];
const COMMANDS = 6;
const ROUNDS = 25;
const ATTEMPTS = 3;
/** The manual keeps the stage stopped until the command's own late writes have arrived. */
const OPERATOR = { ...STORM, late: 0, lateTwin: 0, clockStep: 0 };
const SERVICE = { ...STORM, late: 20, stall: 3, clockStep: 0 };
const NO_WORK = { done: 0, failed: 0, overdueMs: 0, trimmed: [] };
const { signal } = new AbortController();
const telemetry = { error: (): void => {}, warn: (): void => {} };

/** The world's table holds several, by a prefix of the partition key. */
export function tableIn(table: Table, name: string): Table {
  const own = ({ k, s }: ItemKey): ItemKey => ({ k: `${name} ${k}`, s });
  return {
    ...table,
    get: (key) => table.get(own(key)),
    query: (request) => table.query({ ...request, k: `${name} ${request.k}` }),
    update: (request, resend) => table.update({ ...request, key: own(request.key) }, resend),
  };
}

export function storedIn(world: World, name: string, { k, s }: ItemKey): Item | undefined {
  return world.table.items().find((item) => item.k.S === `${name} ${k}` && item.s.S === s);
}

class ReplacementStage {
  readonly oracle = this;
  readonly world: World;
  /** The tables that exist. */
  readonly tables = new Set(NAMES.slice(0, 1));
  /** The first table, and those whose command has reported a takeover. */
  readonly heirs = new Set(this.tables);
  /** The first table, and those that a record has named as a successor. */
  readonly owned = new Set(this.tables);
  /** The step at which each record was written. */
  readonly replacedAt = new Map<string, number>();
  /** The tables of which the running command cannot know that they are idle, with the time until which that holds. */
  inUse = new Map<string, number>();
  /** The table whose command has last succeeded, until another command begins. */
  serving: string | undefined;
  /** A table that was replaced while it was in use. */
  #stopped: string | undefined;

  constructor(world: World, nowMs: () => number) {
    this.world = world;
    world.objects.watch(({ name: objectName, bytes }) => {
      const name = NAMES.find((one) => replacementRecordName(one) === objectName);
      if (name === undefined) return;
      if (bytes === undefined) return void this.replacedAt.delete(name);
      this.replacedAt.set(name, world.trace.length);
      this.owned.add(JSON.parse(new TextDecoder().decode(bytes)).by);
      if (nowMs() < (this.inUse.get(name) ?? 0)) this.#stopped = name;
    });
  }

  stored(name: string, key: ItemKey): Item | undefined {
    return storedIn(this.world, name, key);
  }

  owners(): readonly string[] {
    return [...this.heirs].filter((name) => !this.replacedAt.has(name));
  }

  check(): void {
    const { serving } = this;
    demand(this.owners().length <= 1, 'TWO_OWNERS', () => this.owners().join());
    demand(!this.#stopped, 'DRILL_STOPS_PRODUCTION', () => `${this.#stopped}`);
    const isMarked = serving && this.stored(serving, LAYOUT_KEY)?.['r'];
    demand(!isMarked, 'OWNER_STOPPED', () => `${serving} is marked`);
  }
}

function openService(stage: ReplacementStage, process: Process, name: string) {
  const { world } = stage;
  const unguarded = tableIn(process.table, name);
  const { table, check } = guardLayout(unguarded, process.clock, {
    address: { table: 't', region: 'r' },
  });
  const uptime = new TableUptime({
    ...process,
    table,
    telemetry,
    tableTimeMs: () => 0,
    pauseMsMax: 0,
  });
  let askedAt = 0;
  const objects = {
    ...process.objects,
    deleteMany(names: readonly string[]): Promise<void> {
      const isLate = (stage.replacedAt.get(name) ?? askedAt) < askedAt;
      demand(!isLate, 'DELETED_BY_REPLACED', () => name);
      demand(stage.owned.has(name), 'DELETED_BY_COPY', () => name);
      return process.objects.deleteMany(names);
    },
  };
  const guard = new ReplacementGuard(
    { name, bucket: 'shared', table: unguarded, objects, clock: process.clock, layoutItem: check },
    telemetry,
  );
  async function maintain(hasGarbage: boolean): Promise<void> {
    async function run(): Promise<typeof NO_WORK> {
      await uptime.record();
      askedAt = world.trace.length;
      if (hasGarbage) await guard.objects.deleteMany(['garbage']);
      return NO_WORK;
    }
    await guard.around({ run }).run(signal);
  }
  return { maintain, check };
}

/** Restores the next table, or else goes back to one. */
async function command(
  stage: ReplacementStage,
  process: Process,
  pick: (names: readonly string[]) => string,
) {
  const { world, tables } = stage;
  const source = pick([...tables]);
  const name = pick(NAMES.slice(0, tables.size + 1));
  const isCopy = !tables.has(name);
  for (const key of isCopy ? [LAYOUT_KEY, UPTIME_KEY] : []) {
    const item = { ...stage.stored(source, key), k: textValue(`${name} ${key.k}`) };
    await world.table.put({ item }, 'repair');
  }
  tables.add(name);
  const isMarked = stage.stored(name, LAYOUT_KEY)?.['r'] !== undefined;
  // The operator insists on the copy of a replaced table only with a second command.
  const replaces = stage.replacedAt.has(name) || (isMarked && !isCopy) ? stage.owners() : [];
  const context = {
    name,
    bucket: 'shared',
    table: tableIn(process.table, name),
    objects: process.objects,
    tableNamed: (other: string) => tableIn(process.table, other),
    nowMs: () => process.clock.nowMs(),
  };
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    stage.serving = undefined;
    // The operator answers for a table that the command names.
    const others = [...tables].filter((one) => !replaces.includes(one));
    stage.inUse = new Map(
      others.map((one) => [one, decodeUptime(stage.stored(one, UPTIME_KEY).d.S).seenMs + IDLE_MS]),
    );
    try {
      const taken = await takeOver(context, { replaces, isRepair: true, isRequired: false });
      demand(!(isCopy && isMarked), 'STALE_COPY_REPAIRED', () => name);
      await adoptName(context, taken);
      if (taken.pending.length > 0) return;
      stage.heirs.add(name);
      stage.serving = name;
      return;
    } catch (error) {
      if (isRefusal(error)) return;
      ignoreStoreError(error);
    }
  }
}

async function begin(world: World, { seed }: { readonly seed: number }): Promise<ReplacementStage> {
  const chance = createChance(seed, 'replacement');
  const calm = world.process('before', { faults: CALM, skewMs: 0 });
  const stage = new ReplacementStage(world, () => calm.clock.nowMs());
  calm.run(() => openService(stage, calm, NAMES[0]).maintain(false));
  await runOut(stage);
  const pause = ({ clock }: Process, msEnd: number) => clock.wait(chance.below(msEnd), signal);

  for (const name of NAMES)
    world.process(`service of ${name}`, { faults: SERVICE, skewMs: 0 }).run(async (process) => {
      const service = openService(stage, process, name);
      for (let round = 0; round < ROUNDS; round++) {
        await pause(process, chance.percent(30) ? 4 * IDLE_MS : MINUTE_MS);
        if (stage.tables.has(name))
          await service.maintain(chance.percent(70)).catch(ignoreStoreError);
      }
    });
  world.process('operator', { faults: OPERATOR, skewMs: 0 }).run(async (process) => {
    for (let round = 0; round < COMMANDS; round++) {
      await pause(process, 4 * IDLE_MS);
      await command(stage, process, (names) => names[chance.below(names.length)]);
    }
  });
  return stage;
}

/** After one run of its maintenance, a replaced table refuses the requests of a new instance. */
async function finish(stage: ReplacementStage): Promise<void> {
  stage.world.process('after', { faults: CALM, skewMs: 0 }).run(async (process) => {
    for (const name of stage.replacedAt.keys()) {
      await openService(stage, process, name).maintain(false).catch(ignoreStoreError);
      const refusal = await openService(stage, process, name)
        .check()
        .catch((error) => error);
      demand(refusal instanceof ReplacedTable, 'REPLACED_SERVES', () => name);
    }
  });
  await runOut(stage);
}

function isRefusal(error: Error): boolean {
  return (
    error instanceof ReplacedTable || /^took nothing over|had already replaced/.test(error.message)
  );
}

export function ignoreStoreError(error: unknown): void {
  if (!(error instanceof StoreError)) throw error;
}

export const REPLACEMENT_SCENARIO = { name: 'replacing', begin, cast: [], finish };
