/**
 * Plans many receives as one change, when each is a known member that acknowledges a whole claim at most, and takes
 * fresh messages (SPEC S2). The result is that of planning them in turn, but the group is examined only once.
 */

import { type Offset, offset } from '../log/ids.ts';
import { nextSweepTask, queueView } from '../queues/plan-sweep.ts';
import { isRegulated } from '../queues/queue-state.ts';
import type { ClaimChange, GroupChange, SettledClaim } from './group-change.ts';
import {
  type Claim,
  IN_FLIGHT_RUNS_MAX,
  type Member,
  NO_REQUEST,
  SETTLED_MAX,
} from './group-state.ts';
import type { GroupView } from './group-view.ts';
import { claimCheckMs } from './next-check.ts';
import { runCountOf, runOf } from './offset-runs.ts';
import { claimOf } from './plan-claim.ts';
import { rootSizeFor, toleratesLanes } from './plan-lanes.ts';
import { nextStructure } from './plan-maintenance.ts';
import { allowanceOf, isFreshNext, type Receiver } from './plan-receive.ts';
import { planSettlement, type Settlement } from './plan-settlement.ts';

export interface JointReceive {
  readonly receiver: Receiver;
  readonly settlement?: Settlement | undefined;
}

export interface JointClaim {
  readonly claim: Claim;
  /** The claim that the receive acknowledges. */
  readonly closed?: Claim | undefined;
}

/** Whether the messages can go in offset order to any member, and the group needs no other write first. */
export function allowsJointClaims(view: GroupView): boolean {
  const { queue, filter, routingKeyGlobs } = view.settings;
  if (!toleratesLanes(view) || filter.text !== undefined || routingKeyGlobs.length > 0)
    return false;
  if (view.state.lanes || view.state.reserved || isRegulated(queue)) return false;
  if (queue && (queue.expiresMs !== null || nextSweepTask(queueView(view)))) return false;
  return isFreshNext(view);
}

const FRESH_CLAIM = { ofRows: false, expiries: 0 };

/** Collects receives into one change. The view must satisfy {@link allowsJointClaims}. */
export class JointClaims {
  readonly #view: GroupView;
  readonly #members: Map<string, Member>;
  /** The open claims, by the `order` of their member. */
  readonly #held: Map<number, Claim[]>;
  readonly #runCount: number;
  readonly #renewed = new Map<string, Member>();
  readonly #closed = new Map<number, ClaimChange>();
  readonly #receipts = new Map<number, SettledClaim>();
  readonly #created: Claim[] = [];
  #claimed: Offset;

  constructor(view: GroupView) {
    const { members, claims, claimed } = view.state;
    this.#view = view;
    this.#members = new Map();
    for (const member of members) this.#members.set(member.key, member);
    this.#held = Map.groupBy(claims.values(), ({ order }) => order);
    this.#runCount = runCountOf([...claims.values()]);
    this.#claimed = claimed;
  }

  /**
   * Adds a receive, and returns its claim. Returns undefined, changing nothing, if the receive must be planned by
   * itself. `read` is called last, and returns whether the receiver can be given all the messages in [first, end).
   */
  add(
    { receiver, settlement }: JointReceive,
    read: (first: Offset, end: Offset) => boolean,
  ): JointClaim | undefined {
    const view = this.#view;
    const { key, request } = receiver;
    const known = this.#renewed.get(key) ?? this.#members.get(key);
    if (known === undefined || known.untilMs <= view.nowMs) return undefined;
    const all = this.#held.get(known.order) ?? [];
    if (request !== NO_REQUEST && all.some((claim) => claim.request === request)) return undefined;
    const closed = settlement && this.#closedBy(settlement, all);
    if (settlement && !closed) return undefined;
    const held = all.filter((claim) => claim !== closed);
    const { max, sharing } = allowanceOf(view, receiver, held);
    if (sharing) return undefined;
    const first = this.#claimed;
    const end = offset(Math.min(first + max, view.next));
    if (end === first || !this.#hasRoom(receiver, closed) || !read(first, end)) return undefined;

    const untilMs = Math.max(known.untilMs, view.nowMs + receiver.leaseMs);
    const member = { key, order: known.order, untilMs };
    const n = view.state.version + this.#created.length + 1;
    const claim = claimOf({ view, receiver, member }, { n, runs: runOf(first, end) }, FRESH_CLAIM);
    if (closed) {
      this.#closed.set(closed.n, { before: closed });
      this.#receipts.set(closed.n % SETTLED_MAX, { n: closed.n, hash: settlement.hash });
    }
    held.push(claim);
    this.#held.set(member.order, held);
    this.#renewed.set(key, member);
    this.#created.push(claim);
    this.#claimed = end;
    return { claim, closed };
  }

  /** The change for all added receives, or undefined if there is none. */
  change(): GroupChange | undefined {
    const view = this.#view;
    const created = this.#created;
    if (created.length === 0) return undefined;
    const { version, leaseDueMs = Number.POSITIVE_INFINITY } = view.state;
    const checkMs = Math.min(...created.map((claim) => claimCheckMs(view, claim)));
    return {
      structure: {
        ...nextStructure(view),
        nextVersion: version + created.length,
        claimed: this.#claimed,
        ...(checkMs < leaseDueMs && { leaseDueMs: checkMs }),
      },
      members: [...this.#renewed.values()],
      claims: [...this.#closed.values(), ...created.map((after) => ({ after }))],
      settled: [...this.#receipts.values()],
    };
  }

  /** The member's claim, if the settlement does nothing but close it. */
  #closedBy(settlement: Settlement, held: readonly Claim[]): Claim | undefined {
    const claim = held.find(({ n }) => n === settlement.n);
    if (claim === undefined || claim.ofRows || settlement.rejection) return undefined;
    const planned = planSettlement(this.#view, settlement);
    return planned.kind === 'settle' && planned.change.settled ? claim : undefined;
  }

  #hasRoom(receiver: Receiver, closed: Claim | undefined): boolean {
    const added = this.#created.length;
    const open = this.#view.state.claims.size + added - this.#closed.size - (closed ? 1 : 0);
    return open < rootSizeFor(receiver) && this.#runCount + added < IN_FLIGHT_RUNS_MAX;
  }
}
