/** Where each unfinished message of a queue or group is, according to the decided state of the table. */

import { plannedRuns } from '../../../lib/core/dead-letters/outbox.ts';
import type { DeliveryRow } from '../../../lib/core/groups/delivery-row.ts';
import type { Claim, GroupState } from '../../../lib/core/groups/group-state.ts';
import { offsetsOf, runOf } from '../../../lib/core/groups/offset-runs.ts';
import { decodeHot } from '../../../lib/stores/aws/groups/hot-item.ts';
import { decodeRowItem } from '../../../lib/stores/aws/groups/row-item.ts';
import { demand } from '../oracle/violation.ts';
import type { ItemChange } from '../stored-items.ts';

export interface Place {
  /** `copying`: in the plan of the outbox. */
  readonly kind: 'waiting' | 'leased' | 'dead' | 'copying';
  readonly claim?: Claim;
  readonly row?: DeliveryRow;
}

export type Places = ReadonlyMap<number, Place>;

export function isAlive(place: Place | undefined): boolean {
  return place?.kind === 'waiting' || place?.kind === 'leased';
}

/** The root, the lanes and the rows of one group. */
export class GroupItems {
  readonly #states = new Map<string, GroupState>();
  readonly #rows = new Map<string, DeliveryRow>();
  root: GroupState;

  apply({ key: { k, s }, after }: ItemChange): void {
    if (k.includes('.') || s === 'h') {
      this.#states.set(k, decodeHot(after).state);
      if (!k.includes('.')) this.root = this.#states.get(k);
    } else if (after === undefined) this.#rows.delete(s);
    // Neither the marker of lanes nor the index by due time.
    else if (s !== 'm' && !s.startsWith('d')) this.#rows.set(s, decodeRowItem(after));
  }

  get claims(): readonly Claim[] {
    return [...this.#states.values()].flatMap(({ claims }) => [...claims.values()]);
  }

  /** Throws if a message is in two places. */
  places(next: number): Places {
    const places = new Map<number, Place>();
    const put = (at: number, place: Place) => {
      demand(
        !places.has(at),
        'IN_TWO_PLACES',
        () => `${at}: ${places.get(at)?.kind}, ${place.kind}`,
      );
      places.set(at, place);
    };
    const reserved = [...this.#states.values()].flatMap(({ reserved = [] }) => reserved);
    for (const at of offsetsOf([...reserved, ...runOf(this.root.claimed, next)]))
      put(at, { kind: 'waiting' });
    for (const at of offsetsOf(plannedRuns(this.root.outbox))) put(at, { kind: 'copying' });
    for (const row of this.#rows.values())
      for (const at of offsetsOf(row.runs))
        put(at, { kind: row.state === 'dead' ? 'dead' : 'waiting', row });
    const lease = (at: number, claim: Claim) => {
      const { kind, row } = places.get(at) ?? {};
      if (claim.ofRows && kind === 'waiting' && row && !row.isParked) places.delete(at);
      else demand(!claim.ofRows, 'CLAIM_WITHOUT_ITS_ROW', () => `${at} is ${kind}`);
      put(at, { kind: 'leased', claim, row });
    };
    for (const claim of this.claims) for (const at of offsetsOf(claim.runs)) lease(at, claim);
    return places;
  }
}
