/**
 * Every kind of read meets every source of a page, while objects are packed, dropped and lost. Readers also fight over
 * one stored offset.
 */

import { StoreError } from '../../../lib/ports/store-error.ts';
import { type AwsStore, createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { batchWith, idOf } from '../../support/batches.ts';
import { type Chance, createChance } from '../chance.ts';
import { CALM, STORM } from '../faults.ts';
import { createWorld, type Process, type World } from '../world.ts';

const STREAM = 's';
const STREAM_ID = idOf(1);
const KEYS = ['a', 'b', 'c'];
const READERS = 3;
const ROUNDS = 12;
const STEPS_MAX = 20_000;
const { signal } = new AbortController();

interface Service extends AwsStore {
  readonly process: Process;
  readonly chance: Chance;
}

function pick<Choice>(chance: Chance, ...choices: Choice[]): Choice {
  return choices[chance.below(choices.length)];
}

export async function runMixedReads(seed: number, onWorld: (world: World) => void): Promise<void> {
  const chance = createChance(seed, 'mixed-reads');
  const faults = chance.percent(30) ? { ...STORM, crash: 0, clockStep: 0 } : CALM;
  const world = createWorld({ seed, faults });
  onWorld(world);
  const createService = (name: string, options = {}): Service => {
    const process = world.process(name, { skewMs: chance.below(300), ...options });
    const store = createAwsStore({
      ...process,
      telemetry: { error() {}, warn() {} },
      meter: createPrometheusMeter(),
    });
    return { ...store, process, chance };
  };
  const repeat = (
    service: Service,
    work: (service: Service) => Promise<unknown>,
    pauseMs: number,
  ) =>
    service.process.run(async () => {
      for (let round = 0; round < ROUNDS; round++) {
        await service.process.clock.wait(chance.below(pauseMs), signal);
        await work(service).catch(ignoreStoreError);
      }
    });

  const owner = createService('owner', { faults: CALM });
  const settings = {
    segment_max_bytes: pick(chance, 30, 100, 1_000_000),
    storage_class: pick(chance, 'standard', 'standard', 'express'),
    ...(chance.percent(30) && { max_length: 20 }),
  };
  owner.process.run(() =>
    owner.catalog.create({ name: STREAM, streamId: STREAM_ID, settings, createdMs: 0 }),
  );
  repeat(owner, publish, 1_000);
  repeat(owner, ({ maintenance }) => maintenance.run(signal), 2_000);
  if (chance.percent(50)) repeat(owner, () => loseObject(world, chance), 3_000);
  for (let number = 0; number < READERS; number++) {
    const reader = createService(`reader ${number}`);
    repeat(reader, read, 2_500);
    repeat(reader, storeOffset, pick(chance, 5, 1_000));
  }
  await world.run({ stepsMax: STEPS_MAX });
}

async function publish({ log, process, chance }: Service): Promise<void> {
  for (let count = 0; count < 4; count++) {
    const batch = batchWith([`m${chance.below(100)}`, undefined, pick(chance, ...KEYS)]);
    await log.commit([{ stream: STREAM, batch, timeMs: process.clock.nowMs() }]);
  }
}

async function loseObject({ objects }: World, chance: Chance): Promise<void> {
  const name = pick(chance, ...objects.names());
  if (name !== undefined) await objects.deleteMany([name]);
}

async function read({ log, chance }: Service): Promise<void> {
  const state = await log.tail(STREAM);
  if (state === undefined) return;
  const range = {
    streamId: STREAM_ID,
    from: pick(chance, state.first, chance.below(state.next + 1)),
    end: state.next + pick(chance, 0, 5),
    bytesMax: pick(chance, 10, 1_000),
    isOneRound: chance.percent(30),
    expectedBytes: pick(chance, undefined, 4_000),
    signal: pick(chance, undefined, signal),
  };
  const filter = { match: 'all', parts: [], matchUnfiltered: false, key: pick(chance, ...KEYS) };
  await (chance.percent(50) ? log.readChunks(range) : log.scanChunks(range, filter));
}

async function storeOffset({ log, consumers, process, chance }: Service): Promise<void> {
  const state = await log.tail(STREAM);
  if (chance.percent(10)) return void (await consumers.remove(STREAM_ID, 'c'));
  await consumers.save(STREAM_ID, 'c', {
    next: chance.below((state?.next ?? 0) + 2),
    nowMs: process.clock.nowMs(),
    ...pick<object>(
      chance,
      { kind: 'advance', generation: pick(chance, undefined, -3, 1) },
      { kind: 'set', isCommit: chance.percent(50) },
    ),
  });
}

/** The trace has the error. Any other kind ends the run. */
function ignoreStoreError(error: unknown): void {
  if (!(error instanceof StoreError)) throw error;
}
