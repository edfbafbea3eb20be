/**
 * Accounts for every message of one queue or group after each step. A message stays in exactly one place until it is
 * acknowledged, removed on request, copied once to each dead-letter destination, or counted as dropped.
 */
import type { GroupSettings } from '../../../lib/core/groups/group.ts';
import type { GroupState } from '../../../lib/core/groups/group-state.ts';
import { demand } from '../oracle/violation.ts';
import { checkDeath, checkIndex, checkLimits } from './check-queue.ts';
import { DeliveryOrder } from './delivery-order.ts';
import { type GroupItems, isAlive, type Place, type Places } from './places.ts';
import type { StoredLog } from './stored-log.ts';

export interface Source {
  readonly log: StoredLog;
  readonly items: GroupItems;
  readonly settings: GroupSettings;
  /** The dead-letter destinations. */
  readonly targets: readonly StoredLog[];
}

export class Ledger {
  readonly source: Source;
  readonly order: DeliveryOrder;
  places: Places = new Map();
  /** Settlements that were sent, and so may take effect, as `outcome offset`. */
  readonly requested = new Set<string>();
  /** How many waiting messages the gets and purges that were sent may still remove. */
  removable = 0;
  /** The number of claims that each message was in. */
  readonly deliveries = new Map<number, number>();
  /** The messages that were in the queue while it was over a limit, as `reason offset`. */
  readonly overflowed = new Set<string>();
  /** The messages that were ever in a plan of the outbox. */
  readonly #planned = new Set<string>();
  #next = 0;
  #state: GroupState;

  constructor(source: Source) {
    this.source = source;
    this.order = new DeliveryOrder(source);
    this.#state = source.items.root;
  }

  /** `nowMs` is the true time. */
  check(nowMs: number, moment: number): void {
    const { log, items, settings } = this.source;
    const places = items.places(log.next);
    const before = new Map(this.places);
    for (; this.#next < log.next; this.#next++) before.set(this.#next, { kind: 'waiting' });
    for (const [at, place] of places) this.#checkMove(at, { before, place, nowMs });
    this.#checkRemovals([...before].filter(([at]) => !places.has(at)));
    this.#checkCopies();
    if (settings.queue) {
      checkLimits(this, places);
      checkIndex(this.source, places);
    }
    this.order.record(places, moment);
    this.places = places;
    this.#state = items.root;
  }

  /** The messages of a confirmed acknowledgement or removal are in no place. */
  checkGone(offsets: readonly number[]): void {
    const left = offsets.find((at) => this.places.has(at));
    demand(left === undefined, 'SAID_SETTLED_BUT_WAS_NOT', () => this.describe(left));
  }

  describe(at: number): string {
    return `offset ${at} of ${this.source.log.name}`;
  }

  #checkMove(
    at: number,
    { before, place, nowMs }: { before: Places; place: Place; nowMs: number },
  ): void {
    const { log, settings } = this.source;
    const was = before.get(at);
    const what = () => `${this.describe(at)} was ${was?.kind ?? 'gone'} and is ${place.kind}`;
    demand(isAlive(place) ? isAlive(was) : was !== undefined, 'CAME_BACK', what);
    demand(at >= log.first, 'TRIMMED_WHILE_NEEDED', what);
    if (place.kind === 'leased' && place.claim.n !== was.claim?.n)
      this.deliveries.set(at, (this.deliveries.get(at) ?? 0) + 1);
    if (place.kind === 'copying') this.#planned.add(log.messages[at].text);
    if (settings.queue && place.kind === 'dead' && isAlive(was))
      checkDeath(this, at, { before, reason: place.row.reason, nowMs });
  }

  #checkRemovals(removed: readonly (readonly [number, Place])[]): void {
    const { log, items, targets } = this.source;
    let uncopied = 0;
    for (const [at, { kind }] of removed) {
      const what = () => `${this.describe(at)} was ${kind}`;
      if (kind === 'leased') demand(this.requested.has(`ack ${at}`), 'LOST', what);
      else if (kind === 'waiting') demand(this.removable-- > 0, 'LOST', what);
      else {
        const reached = targets.filter((target) => target.copiesOf(log.messages[at].text) > 0);
        if (reached.length === 0) uncopied++;
        else demand(this.#mayOverflow || reached.length === targets.length, 'COPY_MISSING', what);
      }
    }
    const counted = (items.root.outbox?.dropped ?? 0) - (this.#state.outbox?.dropped ?? 0);
    const what = () => `${log.name} dropped ${uncopied} and counted ${counted}`;
    demand(counted >= uncopied, 'DROPPED_UNCOUNTED', what);
    demand(counted === uncopied || this.#mayOverflow, 'COUNTED_BUT_NOT_DROPPED', what);
  }

  /** One process may find a destination full and give up, while another one stores the copy (SPEC DL6). */
  get #mayOverflow(): boolean {
    return this.#state.outbox?.plan?.reason.startsWith('maxlen') === true;
  }

  #checkCopies(): void {
    for (const target of this.source.targets) {
      for (const { text } of target.messages) {
        demand(this.#planned.has(text), 'COPIED_UNPLANNED', () => `${text} in ${target.name}`);
        demand(target.copiesOf(text) === 1, 'COPIED_TWICE', () => `${text} in ${target.name}`);
      }
    }
  }
}
