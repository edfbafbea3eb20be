/** One incarnation's current stored offsets, and the history of their removals. */

import type { StoredOffset } from '../../../lib/core/consumers/stored-offset.ts';
import { decodeCounter, decodeStored } from '../../../lib/stores/aws/consumers/consumer-item.ts';
import { numberOf } from '../../../lib/stores/aws/shared/attribute.ts';
import type { Item } from '../../../lib/stores/aws/shared/table.ts';
import { OffsetCalls } from './offset-calls.ts';
import { demand } from './violation.ts';

/** Consumers with this name prefix only ever advance their offsets. */
export const RAISING = 'r';

export class StoredConsumers {
  readonly stored = new Map<string, StoredOffset>();
  /** How often an item of the name was removed. */
  readonly removals = new Map<string, number>();
  /** Names whose removal was requested. Any other removal must be an eviction. */
  readonly asked = new Set<string>();
  readonly calls = new OffsetCalls();
  hasCounter = false;
  count = 0;
  revision = 0;
  /** Set if the last step evicted a consumer. */
  wasSwept = false;

  apply(sortKey: string, item: Item | undefined): void {
    if (sortKey === '!') this.#applyCounter(item);
    else this.#applyConsumer(sortKey.slice(1), item);
  }

  #applyCounter(item: Item | undefined): void {
    const { count, revision } = decodeCounter(item ?? {});
    const isBack = item !== undefined && revision < this.revision;
    demand(!isBack, 'WENT_BACK', () => `revision of the counter to ${revision}`);
    if (item?.['l'] !== undefined) demand(numberOf(item, 'l') > 0, 'LIMIT_WRONG', () => `${item}`);
    this.hasCounter = item !== undefined;
    this.count = count;
    this.revision = revision;
  }

  #applyConsumer(name: string, item: Item | undefined): void {
    const before = this.stored.get(name);
    if (item === undefined) {
      this.stored.delete(name);
      if (before === undefined) return;
      this.removals.set(name, this.removalsOf(name) + 1);
      if (!this.asked.has(name)) this.wasSwept = true;
      return;
    }
    const after = decodeStored(item);
    const isLowered = name.startsWith(RAISING) && before !== undefined && after.next < before.next;
    demand(
      !isLowered,
      'WENT_BACK',
      () => `offset of ${name} from ${before?.next} to ${after.next}`,
    );
    if (item['t'] !== undefined) this.calls.checkWrite(name, after, before);
    this.stored.set(name, after);
  }

  removalsOf(name: string): number {
    return this.removals.get(name) ?? 0;
  }
}
