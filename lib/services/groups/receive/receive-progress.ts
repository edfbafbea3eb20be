/** What one receive remembers from one attempt to the next, and the response that results (SPEC S2, S15, S16). */
import { type GroupId, type MemberName, UNNAMED_MEMBER } from '../../../core/groups/group.ts';
import { committedOf } from '../../../core/groups/group-state.ts';
import type { GroupView } from '../../../core/groups/group-view.ts';
import { joinGaps } from '../../../core/groups/plan-drops.ts';
import { DEFERRED_MAX } from '../../../core/groups/plan-maintenance.ts';
import { shortHash } from '../../../core/groups/short-hash.ts';
import type { Gap } from '../../../core/log/position.ts';
import type { Horizon } from '../../../core/queues/plan-sweep.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import type { Components } from '../../components.ts';
import { TurnTaker } from '../../fairness/turn-taker.ts';
import { countSettled, type SettlementRequest } from '../settlement-request.ts';
import type { Outcome } from './attempt-outcome.ts';
import type { Preliminary } from './preliminary.ts';
import {
  idleReasonOf,
  pushReceiptOf,
  type Received,
  type ReceiveRequest,
} from './receive-request.ts';

export class ReceiveProgress {
  readonly member: MemberName;
  /** Chooses the messages under fair delivery, and keeps the keys that it has scanned. */
  readonly turns: TurnTaker;
  readonly #components: Components;
  readonly #request: ReceiveRequest;
  #pendingSettlement: SettlementRequest | undefined;
  #horizon: Horizon | undefined;
  #scanMax = 0;
  #hasBeenIdle = false;
  /** The messages that the group has lost, as this receive's writes have found them. */
  #gap: Gap | undefined;
  /** Whether this receive has moved the cursor back to the end of the stream. */
  #isClamped = false;
  /** The incarnation of the group in which this receive has stored the member's name. */
  #namedIn: GroupId | undefined;

  constructor(components: Components, request: ReceiveRequest) {
    this.#components = components;
    this.#request = request;
    this.#pendingSettlement = request.settle;
    this.member = request.member ?? UNNAMED_MEMBER;
    this.turns = new TurnTaker(components);
  }

  /** The request's settlement, until it is known to be stored. */
  get pendingSettlement(): SettlementRequest | undefined {
    return this.#pendingSettlement;
  }

  /** Whether the request's settlement is stored. A later failure then has side effects. */
  get hasSettled(): boolean {
    return this.#request.settle !== undefined && this.#pendingSettlement === undefined;
  }

  /** The offset and the time up to which this receive has swept its queue. Undefined before a sweep, and after a wait. */
  get horizon(): Horizon | undefined {
    return this.#horizon;
  }

  /** How many messages a key-ordered scan may read, if that is more than it can claim. */
  get scanMax(): number {
    return this.#scanMax;
  }

  /** Whether an earlier attempt found nothing to claim, and so left the member registered. */
  get hasBeenIdle(): boolean {
    return this.#hasBeenIdle;
  }

  /** Whether there is a gap to report, which ends a long poll immediately. */
  get hasGap(): boolean {
    return this.#gap !== undefined;
  }

  async sweep(): Promise<void> {
    this.#horizon = await this.#request.sweep?.();
  }

  /** Stores the member's display name, once for each incarnation of the group. */
  async saveMemberName(entry: GroupEntry): Promise<void> {
    if (this.#namedIn === entry.groupId) return;
    await this.#components.groups.saveMemberName(entry, shortHash(this.member), this.member);
    this.#namedIn = entry.groupId;
  }

  /** Lets the next scan read further, after one for `max` messages has claimed none. */
  widenScan(max: number): void {
    this.#scanMax = Math.min(10 * Math.max(this.#scanMax, max), DEFERRED_MAX);
  }

  /** Call after a write that included the preliminary changes. */
  recordWritten({ settledCount, maintenance }: Preliminary): void {
    if (settledCount !== undefined) this.recordSettled(settledCount);
    for (const { gap, clamped } of maintenance) {
      if (clamped) this.#isClamped = true;
      if (gap !== undefined) this.recordGap(gap);
    }
  }

  /** Call after the write that settled `count` messages. */
  recordSettled(count: number): void {
    const { settle } = this.#request;
    this.#pendingSettlement = undefined;
    if (settle !== undefined) countSettled(this.#components, settle, count);
  }

  /** Call if the snapshot shows that an earlier request has stored the settlement. */
  recordAlreadySettled(): void {
    this.#pendingSettlement = undefined;
  }

  recordGap(gap: Gap): void {
    this.#gap = joinGaps(this.#gap, gap);
  }

  /** Call after an attempt that found nothing to claim. The sweep and the scan will be out of date after a wait. */
  recordIdle(): void {
    this.#hasBeenIdle = true;
    this.#horizon = undefined;
    this.turns.forgetScan();
  }

  /** The response of the receive, if it ends now. */
  received(view: GroupView, delivered?: Received['delivered']): Received {
    const gap = this.#gap;
    return {
      ...(this.#request.push && { push: pushReceiptOf(view, delivered?.claim) }),
      ...(delivered && { delivered }),
      ...(gap && { gap }),
      member: this.member,
      committed: committedOf(view.state, view.first),
      clamped: this.#isClamped,
      isCut: false,
    };
  }

  /** The response of a receive that found nothing to claim. */
  empty({ view, ...step }: Extract<Outcome, { readonly kind: 'nothing' }>): Received {
    const { push, ...received } = this.received(view);
    const receipt = push && { push: { ...push, idle: idleReasonOf(view, step) } };
    const turnAfterMs = step.turnMs && step.turnMs - view.nowMs;
    return { ...received, againMs: step.againMs, ...(turnAfterMs && { turnAfterMs }), ...receipt };
  }
}
