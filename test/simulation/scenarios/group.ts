/** Group members that receive, settle, extend and release messages, each from its last snapshot. */

import type { GroupChange } from '../../../lib/core/groups/group-change.ts';
import type { Claim } from '../../../lib/core/groups/group-state.ts';
import { laneOfClaim } from '../../../lib/core/groups/group-state.ts';
import {
  type GroupView,
  guardIncompleteClaims,
  inLane,
  laneView,
  viewAfter,
} from '../../../lib/core/groups/group-view.ts';
import { joinChanges } from '../../../lib/core/groups/join-changes.ts';
import { chooseFromRows } from '../../../lib/core/groups/next-messages.ts';
import { offsetsOf, runOf, takeLowest } from '../../../lib/core/groups/offset-runs.ts';
import { planFreshClaim, planRowClaim, planTakeover } from '../../../lib/core/groups/plan-claim.ts';
import { homeLane } from '../../../lib/core/groups/plan-lanes.ts';
import { planLeave } from '../../../lib/core/groups/plan-leave.ts';
import { nextStructure } from '../../../lib/core/groups/plan-maintenance.ts';
import { parkNewRows } from '../../../lib/core/groups/plan-parking.ts';
import { planReceive, type Receiver } from '../../../lib/core/groups/plan-receive.ts';
import { planRedrive } from '../../../lib/core/groups/plan-redrive.ts';
import {
  type PlannedSettlement,
  planExtension,
  planGroupSettlement,
  type Settlement,
} from '../../../lib/core/groups/plan-settlement.ts';
import { offset } from '../../../lib/core/log/ids.ts';
import type { StoredGroup as LoadedGroup } from '../../../lib/ports/groups.ts';
import { withLanes } from '../../../lib/services/groups/load-group.ts';
import { keyOfMessage } from '../oracle/message-key.ts';
import type { StoredGroup } from '../oracle/stored-group.ts';
import type { GivenToken } from '../oracle/stored-groups.ts';
import { demand } from '../oracle/violation.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';

const MEMBERS = ['a', 'b', 'c'].map((letter) => letter.repeat(16));
const TRIES_MAX = 6;
const STEPS_MAX = 12;
const LEASE_MS_END = 6_000;
const MAX_END = 4;

type Call = Stage['call'];

interface Loaded {
  readonly stored: LoadedGroup;
  readonly view: GroupView;
}

/** Reads the stream, the group and its rows, in the same order as the services. */
export async function look(service: Service, group: StoredGroup): Promise<Loaded | undefined> {
  const { log, groups, process } = service;
  const { streamId, name, groupId } = group.key;
  const entry = await service.context.streams.loadById(streamId);
  if (entry === undefined) return undefined;
  const stream = await log.tail(entry.name);
  if (stream?.streamId !== streamId) return undefined;
  const stored = await groups.load(streamId, name);
  if (stored?.entry.groupId !== groupId) return undefined;
  const rows = await service.openRows.of(stored);
  const { settings } = stored.entry;
  // Others may have published and claimed between the two reads.
  const isBehind = stored.state.claimed > stream.next;
  const { first, next } = (isBehind && (await log.tail(entry.name))) || stream;
  const nowMs = process.clock.nowMs();
  const parked = await service.openRows.parked(stored);
  const view = guardIncompleteClaims({
    settings,
    state: stored.state,
    rows,
    parked,
    first,
    next,
    nowMs,
  });
  const lanes =
    settings.mode === 'shared' && settings.ordering === 'none' ? MEMBERS.map(homeLane) : [];
  return { stored, view: await withLanes(service, { loaded: stored, view }, lanes) };
}

export function someGroup({ oracle, chance }: Stage): StoredGroup | undefined {
  const all = oracle.groups.all();
  return all[chance.below(Math.max(all.length, 1))];
}

export const receive = (stage: Stage) => receiveBy(stage, (work) => stage.call(work));
export const receiveSlowly = (stage: Stage) => receiveBy(stage, (work) => stage.callSlow(work));

/** Retries on any service after a timeout. */
async function receiveBy(stage: Stage, call: Call, group = someGroup(stage)): Promise<void> {
  if (group === undefined) return;
  const receiver = receiverOf(stage);
  for (let tries = 0; tries < 2; tries++) {
    const heard = await call((service) => receiveOnce(stage, service, { group, receiver }));
    if (heard.kind === 'answer') return;
  }
}

function receiverOf(stage: Stage): Receiver {
  const { chance } = stage;
  return {
    key: MEMBERS[chance.below(MEMBERS.length)] ?? '',
    request: hashOf(stage),
    max: 1 + chance.below(MAX_END),
    leaseMs: 1_000 + chance.below(LEASE_MS_END),
    partition: 0,
    isContended: chance.percent(30),
  };
}

function hashOf(stage: Stage): string {
  return (stage.newNumber() + 1).toString(16).padStart(16, '0');
}

interface Receiving {
  readonly group: StoredGroup;
  readonly receiver: Receiver;
}

async function receiveOnce(stage: Stage, service: Service, receiving: Receiving): Promise<void> {
  for (let steps = 0; steps < STEPS_MAX; steps++) {
    const loaded = await look(service, receiving.group);
    const planned = loaded && planNext(loaded.view, receiving.receiver);
    if (loaded === undefined || planned === undefined) return;
    if ('again' in planned) {
      give(stage, receiving, { claim: planned.again, epoch: loaded.view.state.epoch });
      return;
    }
    checkRequest(loaded.view, receiving.receiver);
    const outcome = await service.groups.change(loaded.stored.entry, planned.change);
    if (outcome.kind === 'gone') return;
    if (outcome.kind === 'done' && planned.claim !== undefined) {
      give(stage, receiving, { claim: planned.claim, epoch: loaded.view.state.epoch });
      return;
    }
    await service.process.clock.wait(stage.chance.below(20), new AbortController().signal);
  }
}

/** A retried receive returns its original claim and nothing more (SPEC S2). */
function checkRequest({ state, nowMs }: GroupView, { key, request }: Receiver): void {
  const order = state.members.find((member) => member.key === key)?.order;
  const own = [...state.claims.values()].find(
    (claim) => claim.request === request && claim.order === order && nowMs < claim.deadlineMs,
  );
  demand(own === undefined, 'ONE_REQUEST_TWO_CLAIMS', () => `${request} has claim ${own?.n}`);
}

function give(
  { oracle }: Stage,
  { group }: Receiving,
  { claim, epoch }: { readonly claim: Claim; readonly epoch: number },
): void {
  oracle.groups.tokens.push({ group, n: claim.n, epoch, offsets: [...offsetsOf(claim.runs)] });
}

type Planned =
  { readonly again: Claim } | { readonly change: GroupChange; readonly claim?: Claim | undefined };

function planNext(view: GroupView, receiver: Receiver, blocked = false): Planned | undefined {
  const step = planReceive(view, receiver, { blocked });
  switch (step.kind) {
    case 'again':
      return { again: step.claim };
    case 'maintenance':
      return { change: step.change };
    case 'nothing':
      return step.presence && { change: step.presence };
    case 'load':
      throw new Error('every lane is loaded');
    case 'reload':
    case 'full':
      return undefined;
    case 'take': {
      const { source, max, member } = step;
      const isOrdered = view.settings.ordering === 'key';
      const claiming = { view, receiver, member, ...(isOrdered && { keyOf: keyOfMessage }) };
      if (source.kind === 'fresh') {
        const passedTo = offset(Math.min(source.from + max, source.end));
        return planFreshClaim(claiming, { matched: runOf(source.from, passedTo), passedTo }, max);
      }
      if (source.kind === 'expired') {
        return planTakeover(claiming, source.claim, takeLowest(source.candidates, max));
      }
      const chosen = chooseFromRows(claiming, source.candidates, max);
      return chosen.length === 0 ? planNext(view, receiver, true) : planRowClaim(claiming, chosen);
    }
  }
}

export const settle = (stage: Stage) => settleBy(stage, (work) => stage.call(work));
export const settleSlowly = (stage: Stage) => settleBy(stage, (work) => stage.callSlow(work));

/** Usually settles the latest claim. Retries until it gets a response. */
async function settleBy(stage: Stage, call: Call): Promise<void> {
  const { chance, oracle } = stage;
  const { tokens } = oracle.groups;
  const token = tokens.at(-1 - chance.below(Math.min(tokens.length, 4) || 1));
  if (token === undefined) return;
  const settling = { token, settlement: settlementOf(stage, token), done: new Set<number>() };
  // Some also receive in the same request.
  const receiver = chance.percent(30) ? receiverOf(stage) : undefined;
  for (let tries = 0; tries < 3; tries++) {
    const heard = await call((service) => settleOnce(stage, service, { ...settling, receiver }));
    if (heard.kind === 'answer') return;
  }
}

function settlementOf(stage: Stage, { n, offsets }: GivenToken): Settlement {
  const { chance } = stage;
  const some = offsets.filter(() => chance.percent(50));
  const isAll = some.length === 0 || chance.percent(60);
  return {
    n,
    hash: hashOf(stage),
    selection: isAll ? { kind: 'all' } : { kind: 'offsets', offsets: some },
    ...(chance.percent(35) && { rejection: { kind: 'failed', reason: 'r' } }),
  };
}

interface Settling {
  readonly token: GivenToken;
  readonly settlement: Settlement;
  /** The messages of the latest attempt. An earlier one may have covered more, and then conflicted. */
  readonly done: Set<number>;
  readonly receiver: Receiver | undefined;
}

async function settleOnce(stage: Stage, service: Service, settling: Settling): Promise<void> {
  const { token, done } = settling;
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const loaded = await look(service, token.group);
    const planned = loaded && planOf(loaded.view, settling.settlement);
    if (loaded === undefined || planned === undefined) return;
    if (planned.kind === 'already') {
      checkDone(stage, token, [...done]);
      return;
    }
    if (planned.kind !== 'settle') return;
    const isOver = await settleAsPlanned(stage, service, { settling, loaded, planned });
    if (isOver) return;
    await service.process.clock.wait(stage.chance.below(20), new AbortController().signal);
  }
}

function planOf(view: GroupView, settlement: Settlement) {
  return planGroupSettlement(
    view,
    settlement,
    view.settings.ordering === 'key' ? keyOfMessage : undefined,
  );
}

interface Attempt {
  readonly settling: Settling;
  readonly loaded: Loaded;
  readonly planned: Extract<PlannedSettlement, { kind: 'settle' }>;
}

/** Returns false on a conflict. */
async function settleAsPlanned(
  stage: Stage,
  service: Service,
  { settling, loaded, planned }: Attempt,
): Promise<boolean> {
  const { token, settlement, done, receiver } = settling;
  const isDone = settlement.rejection === undefined;
  const offsets = isDone ? [...offsetsOf(planned.settled)] : [];
  done.clear();
  for (const at of offsets) {
    done.add(at);
    token.group.saysDone(token.n, at);
  }
  const next = receiver && planClaim(viewAfter(loaded.view, planned.change), receiver);
  const change = next ? joinChanges(planned.change, next.change) : planned.change;
  const outcome = await service.groups.change(loaded.stored.entry, change);
  if (outcome.kind !== 'done') return outcome.kind === 'gone';
  checkDone(stage, token, offsets);
  if (next && receiver)
    give(stage, { group: token.group, receiver }, { ...next, epoch: token.epoch });
  return true;
}

function planClaim(view: GroupView, receiver: Receiver) {
  const planned = planNext(view, receiver);
  if (planned === undefined || 'again' in planned) return undefined;
  const { change, claim } = planned;
  return claim && { change, claim };
}

function checkDone(
  { oracle }: Stage,
  { group, epoch }: GivenToken,
  offsets: readonly number[],
): void {
  group.checkDone(epoch, offsets, oracle.groups.firstOf(group.key));
}

export async function extend(stage: Stage): Promise<void> {
  const { tokens } = stage.oracle.groups;
  const token = tokens.at(-1 - stage.chance.below(3));
  if (token === undefined) return;
  const leaseMs = 1_000 + stage.chance.below(LEASE_MS_END);
  await stage.call(async (service) => {
    const loaded = await look(service, token.group);
    if (loaded === undefined) return;
    const planned = planExtension(laneView(loaded.view, laneOfClaim(token.n)), {
      n: token.n,
      leaseMs,
    });
    if (planned.kind === 'extend')
      await service.groups.change(
        loaded.stored.entry,
        inLane(laneOfClaim(token.n), planned.change),
      );
  });
}

export async function redrive(stage: Stage): Promise<void> {
  const group = someGroup(stage);
  if (group === undefined) return;
  await stage.call(async (service) => {
    const loaded = await look(service, group);
    if (loaded === undefined) return;
    const { entry, state } = loaded.stored;
    const dead = await service.groups.rows(entry, { kind: 'dead', from: 0, limit: 20 });
    const moment = { epoch: state.epoch, nowMs: service.process.clock.nowMs() };
    const { first } = loaded.view;
    const retained = runOf(first, Number.MAX_SAFE_INTEGER);
    const { rows, runs } = planRedrive(dead, { runs: retained }, moment);
    const revival = { epoch: state.epoch, revision: entry.revision, hasTarget: false, first };
    if (rows.length > 0)
      await service.groups.change(entry, { rows: parkNewRows(loaded.view, rows, runs), revival });
  });
}

/** The first step of a seek; receives then drain the lanes. */
export async function closeLanes(stage: Stage): Promise<void> {
  await changeOnce(
    stage,
    (view) =>
      view.state.lanes && {
        structure: { ...nextStructure(view), drainUntilMs: view.nowMs + 1_000 },
      },
  );
}

export async function leave(stage: Stage): Promise<void> {
  await changeOnce(stage, (view) => planLeave(view, receiverOf(stage).key).change);
}

async function changeOnce(
  stage: Stage,
  plan: (view: GroupView) => GroupChange | undefined,
): Promise<void> {
  const group = someGroup(stage);
  if (group === undefined) return;
  await stage.call(async (service) => {
    const loaded = await look(service, group);
    const change = loaded && plan(loaded.view);
    if (change) await service.groups.change(loaded.stored.entry, change);
  });
}
