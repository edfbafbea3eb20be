/**
 * Every concern of a commit meets the others on one stream: keys, values, named publishers, delays, expiry, exchange
 * records, a sleeping push runner, throttling and deletion. The other scenarios mostly take these one at a time.
 */

import { delayedId } from '../../../lib/core/delayed/delayed-id.ts';
import {
  StoreError,
  unavailableError,
  withPossibleEffects,
} from '../../../lib/ports/store-error.ts';
import { type AwsStore, createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { keyOfRecord, putRecord } from '../../../lib/stores/aws/exchanges/record-item.ts';
import type { Table } from '../../../lib/stores/aws/shared/table.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { batchWith } from '../../support/batches.ts';
import { type Chance, createChance } from '../chance.ts';
import { CALM, type Faults, STORM } from '../faults.ts';
import { createWorld, type Process, type World } from '../world.ts';

const STREAM = 's';
const VALUES = ['A', 'B', 'C', 'D', 'E', 'F'];
const PUBLISHERS = ['p', 'q', 'r', 's', 't', 'u'];
const FEATURES = ['publisher', 'key', 'value', 'delay', 'record', 'condition'] as const;
const SERVICES = 3;
const CLIENTS_PER_SERVICE = 3;
const ROUNDS = 8;
const STEPS_MAX = 200_000;
const BUG = new Error('a bug');
const { signal } = new AbortController();

/** A fault that the simulated network lacks. */
type Trouble = 'none' | 'failing spills' | 'endless conflicts' | 'bugs';
const TROUBLES: readonly Trouble[] = [
  ...Array(7).fill('none'),
  'failing spills',
  'endless conflicts',
  'bugs',
];

/** What the seed has chosen for the whole run. */
interface Stage {
  readonly chance: Chance;
  readonly pick: <Choice>(...choices: Choice[]) => Choice;
  readonly trouble: Trouble;
  readonly throttling: 'never' | 'always' | 'when refused';
  readonly rounds: number;
  readonly pauseMsEnd: number;
  /** The percentage of appends that have each feature, so that some seeds lack it. */
  readonly shares: Readonly<Record<(typeof FEATURES)[number], number>>;
  /** The last publishing id of each publisher. */
  readonly publishingIds: Record<string, number>;
}

interface Service extends AwsStore {
  readonly process: Process;
}

export async function runMixedPublishes(
  seed: number,
  onWorld: (world: World) => void,
): Promise<void> {
  const stage = someStage(seed);
  const world = createWorld({ seed, faults: someFaults(stage) });
  onWorld(world);
  const operator = createService(stage, world.process('operator', { faults: CALM, skewMs: 0 }));
  operator.process.run(() => operate(stage, operator));
  for (let number = 0; number < SERVICES; number++) {
    const service = createService(stage, world.process(`service ${number}`, { skewMs: 0 }));
    for (let client = 0; client < CLIENTS_PER_SERVICE; client++)
      service.process.run(() => publish(stage, service));
  }
  await world.run({ stepsMax: STEPS_MAX });
}

function someStage(seed: number): Stage {
  const chance = createChance(seed, 'mixed-publishes');
  const pick: Stage['pick'] = (...choices) => choices[chance.below(choices.length)];
  const trouble = TROUBLES[seed % TROUBLES.length];
  // A tail outgrows its spills only in a fast stream.
  const isFast = trouble === 'failing spills';
  return {
    chance,
    pick,
    trouble,
    throttling: isFast ? 'always' : pick('never', 'always', 'when refused'),
    rounds: { 'failing spills': 2 * ROUNDS, 'endless conflicts': 2 }[trouble] ?? ROUNDS,
    pauseMsEnd: isFast ? 1 : pick(20, 300, 3_000),
    shares: Object.fromEntries(FEATURES.map((name) => [name, isFast ? 0 : pick(0, 25, 70)])),
    publishingIds: Object.fromEntries(PUBLISHERS.map((name) => [name, 0])),
  };
}

function someFaults({ pick, trouble }: Stage): Faults {
  const isCalm = trouble === 'failing spills' || trouble === 'endless conflicts';
  const faults = isCalm
    ? CALM
    : pick(CALM, STORM, { ...STORM, unavailable: 15 }, { ...STORM, lostAnswer: 12 });
  const stall = trouble === 'failing spills' ? 0 : pick(0, 1);
  return { ...faults, stall, clockStep: 0, split: pick(0, 40) };
}

function createService(stage: Stage, process: Process): Service {
  const { clock, objects, random } = process;
  const refusedMs = { any: Number.NEGATIVE_INFINITY, read: Number.NEGATIVE_INFINITY };
  const notingRefusals =
    (method: 'get' | 'update') =>
    (...args: unknown[]) =>
      process.table[method](...args).catch((error) => {
        if (error.kind !== 'unavailable') throw error;
        refusedMs.any = clock.elapsedMs();
        if (method === 'get') refusedMs.read = clock.elapsedMs();
        throw error;
      });
  const throttledMs = {
    never: () => Number.NEGATIVE_INFINITY,
    always: (only?: 'read') => (only ? Number.NEGATIVE_INFINITY : clock.elapsedMs()),
    'when refused': (only?: 'read') => refusedMs[only ?? 'any'],
  }[stage.throttling];
  const table = { ...process.table, get: notingRefusals('get'), update: notingRefusals('update') };
  const store = createAwsStore({
    table: { ...table, ...troubledMethods(stage, process, table) },
    objects,
    clock,
    random,
    throttledMs,
    telemetry: { error() {}, warn() {} },
    meter: createPrometheusMeter(),
    invokeRunner: () => clock.wait(5, signal),
    wakeDeliverer: () => clock.wait(5, signal),
  });
  return { process, ...store };
}

function troubledMethods({ trouble }: Stage, { random }: Process, table: Table): Partial<Table> {
  const isCommit = ({ update }: { readonly update: string }) => update.includes('list_append(#r');
  switch (trouble) {
    case 'none':
      return {};
    case 'failing spills':
      return {
        put: (request, resend) =>
          request.item.k.S.startsWith('I') && random.percent(70)
            ? Promise.reject(unavailableError('the index is throttled'))
            : table.put(request, resend),
      };
    case 'endless conflicts':
      return {
        update(request, resend) {
          if (!isCommit(request)) return table.update(request, resend);
          if (random.percent(5))
            return Promise.reject(withPossibleEffects(unavailableError('no response')));
          const condition = `${request.condition} AND attribute_not_exists(#k)`;
          return table.update({ ...request, condition }, resend);
        },
      };
    case 'bugs':
      return {
        update: (request, resend) =>
          isCommit(request) && random.percent(10)
            ? Promise.reject(BUG)
            : table.update(request, resend),
      };
  }
}

async function publish(stage: Stage, { process, log }: Service): Promise<void> {
  const { chance, pick } = stage;
  for (let round = 0; round < stage.rounds; round++) {
    // The break lets the refs that were not spilled grow old.
    const breakMs = stage.trouble === 'failing spills' && round === ROUNDS ? 8_000 : 0;
    await process.clock.wait(breakMs + chance.below(stage.pauseMsEnd), signal);
    const appends = Array.from({ length: pick(1, 1, 1, 3) }, () => someAppend(stage, process));
    await log.commit(appends).catch(ignoreStoreError);
  }
}

function someAppend(stage: Stage, { clock }: Process) {
  const { chance, pick, shares, publishingIds } = stage;
  const has = (feature: keyof Stage['shares']) => chance.percent(shares[feature]);
  const timeMs = clock.nowMs();
  const messages = Array.from({ length: pick(1, 1, 2, 3) }, () => [
    `m${chance.below(1_000)}`,
    has('value') ? { v: pick(...VALUES) } : undefined,
    pick('key', undefined),
  ]);
  const somePublisher = (name: string) => ({
    name,
    ids: messages.map(() => ++publishingIds[name]),
    epoch: pick(1, 1, 1, 2),
  });
  const someDelay = (_: unknown, index: number) => ({
    index,
    id: delayedId(timeMs + pick(1_000, 3_600_000), chance.hex128()),
    bytes: 1,
  });
  const someCondition = () =>
    pick<object>(
      { expectedOffset: chance.below(12) },
      { fencingToken: 'a' },
      { capacity: { next: 40, bytes: 9_999 } },
    );
  return {
    stream: STREAM,
    batch: batchWith(...messages),
    timeMs,
    ...(chance.percent(40) && { createAs: chance.hex128() }),
    ...(has('publisher') && { publisher: somePublisher(pick(...PUBLISHERS)) }),
    ...(has('key') && { idempotency: { kind: 'request', key: `${chance.below(30)}`, digest: 0 } }),
    ...(has('delay') && { delays: messages.slice(0, pick(1, messages.length)).map(someDelay) }),
    ...(has('record') && { records: [claimOf(pick(...VALUES))] }),
    ...(has('condition') && someCondition()),
  };
}

function claimOf(value: string) {
  return { index: 0, exchangeId: 'e'.repeat(32), value, rid: '1'.repeat(32) };
}

/** Changes the stream, its runner and the exchange's records under the publishers. */
async function operate(stage: Stage, { process, catalog, log }: Service): Promise<void> {
  const { chance, pick } = stage;
  const { table, clock } = process;
  let generation = 0;
  const putRunnerToSleep = () => {
    const request = {
      key: tailKey(STREAM),
      update: 'SET #o = :generation, #q = :generation',
      condition: 'attribute_exists(#k)',
      values: { ':generation': { N: `${++generation}` } },
    };
    return table.update(request, 'once');
  };
  const renewRecord = (value: string) => {
    const { exchangeId, rid } = claimOf(value);
    const record = { rid, number: 1, startedMs: 0, expiresMs: 0, destinations: [] };
    return table.put({ item: putRecord(keyOfRecord(exchangeId, value), record).item }, 'once');
  };
  const create = () =>
    catalog.create({
      name: STREAM,
      streamId: chance.hex128(),
      settings: someSettings(stage),
      createdMs: clock.nowMs(),
    });
  const changes = [
    ...Array(pick(0, 8)).fill(putRunnerToSleep),
    ...Array(2).fill(() => renewRecord(pick(...VALUES))),
    ({ streamId, revision }) =>
      catalog.saveSettings(streamId, { settings: someSettings(stage), expected: revision }),
    ({ streamId }) => log.setFencingToken(streamId, pick('a', 'a', 'b')),
    ...Array(pick(0, 2)).fill(({ streamId }) => catalog.remove(STREAM, streamId)),
  ];
  await Promise.all(VALUES.map(renewRecord));
  for (let round = 0; round < 4 * ROUNDS; round++) {
    await catalog
      .load(STREAM)
      .then((entry) => (entry ? pick(...changes)(entry) : create()))
      .catch(ignoreStoreError);
    await clock.wait(chance.below(stage.pauseMsEnd + 400), signal);
  }
}

function someSettings({ chance, pick, trouble }: Stage) {
  return {
    segment_max_bytes: trouble === 'failing spills' ? 1_000_000 : pick(40, 1_000_000),
    storage_class: pick('standard', 'standard', 'express'),
    ...(chance.percent(50) && { delete_after: 3_600_000 }),
    ...(chance.percent(50) && {
      deduplication: { header: 'v', cache_size: pick(2, 6, 200), cache_ttl: null },
    }),
  };
}

/** The trace has the error. Any other kind ends the run. */
function ignoreStoreError(error: unknown): void {
  if (!(error instanceof StoreError) && error !== BUG) throw error;
}
