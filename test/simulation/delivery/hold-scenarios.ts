/**
 * Members of an ordered group with `on_failure: hold` fail in every way, while an operator redrives and discards, and
 * retention runs. No message may arrive before a client has begun to finish its predecessors (SPEC S24, S25).
 */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { RELEASE } from '../../../lib/core/groups/fail-delivery.ts';
import { offsetsOf, runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { receiveClaim } from '../../../lib/services/groups/receive/receive-claim.ts';
import { redriveGroup } from '../../../lib/services/groups/redrive-group.ts';
import { settleClaim } from '../../../lib/services/groups/settle-claim.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { CALM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { TIGHT_RETENTION } from './delivery-scenarios.ts';
import { DeliveryStage, type Instance } from './delivery-stage.ts';
import { retainStream } from './removals.ts';

const { signal } = new AbortController();
const REFERENCE = { stream: 'events', group: 'view' };
const MESSAGES = 40;
const MESSAGES_PER_SEGMENT = 5;
const KEYS = 3;
const LEASE_MS = 20_000;
const TERMINAL = { kind: 'terminal', reason: '' };
const REJECTIONS = [TERMINAL, TERMINAL, { kind: 'failed', reason: '' }, RELEASE];

class HoldStage extends DeliveryStage {
  /** The distance between a message and its successor. */
  stride = 1;
  /** A client has sent an ack or a discard of these. */
  readonly finished = new Set<number>();
  lastRejected = 0;

  /** Returns the offsets of the claim. */
  checkOrder({ runs, n }): number[] {
    const offsets = [...offsetsOf(runs)];
    for (const offset of offsets)
      for (let earlier = offset - this.stride; earlier >= 0; earlier -= this.stride)
        demand(
          this.finished.has(earlier) || offsets.includes(earlier),
          'OVERTAKEN',
          () => `${earlier} by ${offsets} in claim ${n}`,
        );
    return offsets;
  }
}

async function declare(instance: Instance, settings: object): Promise<void> {
  await declareStream(instance, REFERENCE.stream, TIGHT_RETENTION);
  await declareGroup(instance, REFERENCE, {
    principal: ANYONE,
    settings: groupSettings({ ...settings, on_failure: 'hold', lease: LEASE_MS }),
    start: { position: { kind: 'first' } },
  });
  const records = Array.from({ length: MESSAGES }, (_, at) => ({
    key: Buffer.from(`k${at % KEYS}`),
    body: Buffer.from('m'),
    contentType: 'text/plain',
  }));
  while (records.length > 0)
    await instance.appends.submit({
      stream: REFERENCE.stream,
      batch: encodeBatch(records.splice(0, MESSAGES_PER_SEGMENT), true),
      timeMs: instance.clock.nowMs(),
    });
}

function receive(instance: Instance, member: string, max: number) {
  const request = { member, max, keepsOrder: true, bytesMax: 10_000, waitMs: 0 };
  return receiveClaim(instance, { ...REFERENCE, ...request, takeTurn: async () => {} }, signal);
}

/** Returns the offsets of a new claim, and the function that settles some of them. */
async function claimSome(stage: HoldStage, member: string, max: number) {
  const heard = await stage.call((instance) => receive(instance, member, max));
  if (heard.kind !== 'answer' || heard.result.delivered === undefined) return undefined;
  const { claim, token } = heard.result.delivered;
  const settle = (some: number[], rejection?: object) => {
    const request = { claim: token, selection: { kind: 'offsets', offsets: some }, rejection };
    return stage.call((instance) => settleClaim(instance, REFERENCE, request));
  };
  return { offsets: stage.checkOrder(claim), settle };
}

/** Handles a claim up to a random message, which fails or is left to expire. */
async function handle(stage: HoldStage, { offsets, settle }): Promise<void> {
  const { chance } = stage;
  const handled = offsets.splice(0, chance.below(offsets.length + 1));
  if (offsets.length > 0 && chance.percent(75)) {
    stage.lastRejected = offsets[0];
    await settle([offsets[0]], REJECTIONS[chance.below(REJECTIONS.length)]);
  }
  for (const offset of handled) stage.finished.add(offset);
  if (handled.length > 0) await settle(handled);
}

async function work(stage: HoldStage): Promise<void> {
  const { chance } = stage;
  const claim = await claimSome(stage, `m${chance.below(3)}`, 1 + chance.below(4));
  if (claim) await handle(stage, claim);
}

/** Takes a large claim, turns slow, and releases the surplus while its first messages still run (SPEC LR46). */
async function workGrown(stage: HoldStage): Promise<void> {
  const { chance } = stage;
  const claim = await claimSome(stage, `m${chance.below(3)}`, MESSAGES);
  if (claim === undefined) return;
  const surplus = claim.offsets.splice(1 + chance.below(4));
  if (surplus.length > 0) await claim.settle(surplus, RELEASE);
  await stage.pause(chance.below(LEASE_MS / 2));
  await handle(stage, claim);
}

async function repair(stage: HoldStage): Promise<void> {
  const discards = stage.chance.percent(15);
  if (discards) stage.finished.add(stage.lastRejected);
  const selection = discards ? { discards, runs: runsOf([stage.lastRejected]) } : {};
  await stage.call((instance) => redriveGroup(instance, REFERENCE, selection));
}

/** Once the failures end, one redrive lets every message through. */
async function drain(stage: HoldStage, instance: Instance): Promise<void> {
  await instance.clock.wait(100 * LEASE_MS, signal);
  await redriveGroup(instance, REFERENCE, {});
  for (;;) {
    const { delivered } = await receive(instance, 'last', MESSAGES);
    if (delivered === undefined) break;
    for (const offset of stage.checkOrder(delivered.claim)) stage.finished.add(offset);
    await settleClaim(instance, REFERENCE, { claim: delivered.token, selection: { kind: 'all' } });
  }
  demand(stage.finished.size === MESSAGES, 'STILL_HELD', () => `finished ${[...stage.finished]}`);
}

function holdScenario(name: string, ordering: string, worker = work): Scenario<HoldStage> {
  return {
    name,
    waitsForResponses: true,
    pauseMsEnd: LEASE_MS,
    faults: { ...CALM, unavailable: 1, lostAnswer: 1, late: 2, lateTwin: 2, shortPage: 30 },
    async begin(world, options) {
      const stage = new HoldStage(world, options);
      const { chance } = stage;
      stage.stride = ordering === 'key' ? KEYS : 1;
      // An interrupted call has an instance of its own, so the other seeds test the caches.
      if (chance.percent(50)) stage.interruptions = [repair, worker];
      const settings = { ordering, max_attempts: 1 + chance.below(2) };
      await stage.calmly((instance) => declare(instance, settings));
      return stage;
    },
    finish: (stage) => stage.calmly((instance) => drain(stage, instance)),
    cast: [
      { work: worker, clients: 3, rounds: 16 },
      { work: repair, clients: 1, rounds: 12 },
      { work: (stage) => retainStream(stage, REFERENCE.stream), clients: 1, rounds: 12 },
    ],
  };
}

export const HOLD_SCENARIOS = [
  holdScenario('held-keys', 'key'),
  holdScenario('held-stream', 'stream'),
  holdScenario('grown-keys', 'key', workGrown),
  holdScenario('grown-stream', 'stream', workGrown),
];
