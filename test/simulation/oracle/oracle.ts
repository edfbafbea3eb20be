/**
 * Records the stored state after every step. Each response must have been true at some moment between its call and its
 * return.
 */

import type { StreamId, StreamName } from '../../../lib/core/log/ids.ts';
import type { Append } from '../../../lib/ports/log-store.ts';
import type { Tail } from '../../../lib/stores/aws/streams/tail-item.ts';
import type { ObjectChange } from '../memory-objects.ts';
import type { ItemChange } from '../stored-items.ts';
import type { World } from '../world.ts';
import type { TrimCall } from './check-first.ts';
import { checkIncarnation } from './check-incarnation.ts';
import { checkTailChange } from './check-tail-change.ts';
import { HeldLedger, HeldRequest, isOfHeld } from './held-ledger.ts';
import { batchOfCall } from './message-body.ts';
import type { CheckedAppend, PublishCall } from './publish-call.ts';
import { RequestOrder } from './request-order.ts';
import { StoredExchanges } from './stored-exchanges.ts';
import { StoredGroups } from './stored-groups.ts';
import { StoredRecords } from './stored-records.ts';
import { StoredStreams } from './stored-streams.ts';
import { StoredSuperStreams } from './stored-super-streams.ts';

/** An append without its batch. The oracle generates the bodies. */
export type Request = Omit<Append, 'batch'> & {
  readonly count: number;
  /** Each message's deduplication value. */
  readonly values?: readonly (string | undefined)[];
  readonly keys?: readonly (string | undefined)[];
  /**
   * Another client uses the same publisher name, so an id that is merely too low may be reported as a duplicate (SPEC
   * D12).
   */
  readonly hasRival?: boolean;
};

/** A tail, valid from moment `from` until the next version. */
interface Version {
  readonly from: number;
  readonly tail: Tail | undefined;
}

const NEVER_THERE: Version = { from: 0, tail: undefined };

export class Oracle {
  readonly stored = new StoredStreams();
  readonly exchanges = new StoredExchanges();
  readonly groups = new StoredGroups(this.stored);
  readonly superStreams = new StoredSuperStreams(this.stored);
  readonly records = new StoredRecords();
  readonly calls: PublishCall[] = [];
  readonly removals = new Set<StreamId>();
  readonly trims: TrimCall[] = [];
  readonly requests = new RequestOrder();
  readonly held = new HeldLedger(this.stored, () => this.commits.hasPending);
  /** The true time. */
  readonly #nowMs: () => number;
  readonly #created = new Set<StreamId>();
  readonly #history = new Map<StreamName, Version[]>();
  #changes: (() => void)[] = [];
  /** The number of steps checked. */
  moment = 0;
  /** The last moment without a partly visible transaction: a call that starts now sees nothing older. */
  visibleMoment = 0;
  readonly commits: World['commits'];

  constructor({ table, objects, commits }: World, nowMs: () => number) {
    this.commits = commits;
    this.#nowMs = nowMs;
    table.watch((change: ItemChange) => {
      const isHeld = isOfHeld(change.key);
      this.#changes.push(() => {
        (isHeld ? this.held : this.stored).applyItem(change);
        this.exchanges.applyItem(change);
        this.requests.itemChanged(change);
        this.groups.applyItem(change);
        this.records.applyItem(change);
        this.superStreams.applyItem(change);
      });
    });
    objects.watch((change: ObjectChange) => {
      this.#changes.push(() => this.stored.applyObject(change));
    });
  }

  /** After each step. */
  check(): void {
    this.moment++;
    if (!this.commits.hasPending) this.visibleMoment = this.moment;
    if (this.#changes.length === 0) return;
    const changes = this.#changes;
    this.#changes = [];
    for (const apply of changes) apply();
    this.exchanges.check(this.moment);
    const shown = this.superStreams.check(this.moment);
    for (const id of this.superStreams.removable()) this.removals.add(id);
    const { stored, calls, removals, trims, records } = this;
    const nowMs = this.#nowMs();
    const { tails, touched } = stored.takeChanges();
    const rules = {
      stored,
      calls,
      created: this.#created,
      removals,
      trims,
      records,
      nowMs,
      moment: this.moment,
    };
    for (const change of tails) {
      checkTailChange(rules, change);
      this.groups.checkFirst(change);
      this.requests.tailChanged(change);
      this.#note(change.name, change.after);
    }
    for (const name of shown) this.#note(name, stored.live(name)?.tail);
    this.held.raisePublishers();
    records.check();
    this.groups.check();
    for (const incarnation of touched) checkIncarnation(incarnation, nowMs);
    this.held.check();
  }

  begin(requests: readonly Request[]): PublishCall {
    const number = this.calls.length;
    const appends = requests.map(({ count, values, keys, hasRival = false, ...request }, index) => {
      const batch = batchOfCall({ call: number, append: index }, count, { values, keys });
      const append = { ...request, batch };
      const checked: CheckedAppend = {
        append,
        hasRival,
        fate: 'open',
        held: request.delays && new HeldRequest(request.delays),
        placed: undefined,
      };
      this.held.expect(checked);
      return checked;
    });
    const call = { number, begunAt: this.visibleMoment, appends };
    this.calls.push(call);
    return call;
  }

  /** Every version of the stream's tail since `begunAt`. */
  tailsSince(name: StreamName, begunAt: number): readonly (Tail | undefined)[] {
    const versions = this.#versions(name);
    const seen = versions.filter((_, at) => (versions[at + 1]?.from ?? Infinity) > begunAt);
    return seen.map(({ tail }) => tail);
  }

  wasCreated(id: StreamId): boolean {
    return this.#created.has(id);
  }

  /** Records the tail as clients see it. A partition is hidden until its super stream is visible. */
  #note(name: StreamName, tail: Tail | undefined): void {
    const shown = this.superStreams.isShown(name) ? tail : undefined;
    this.#versions(name).push({ from: this.moment, tail: shown });
  }

  #versions(name: StreamName): Version[] {
    const known = this.#history.get(name);
    if (known !== undefined) return known;
    const created = [NEVER_THERE];
    this.#history.set(name, created);
    return created;
  }
}
