/**
 * Logs once for a destination that it ignores a property which a broker honours: a priority in a quorum queue, as
 * RabbitMQ 4 does without a setting, or a filter value that is not text, as LavinMQ does (SPEC AM21, AM22).
 */

import { HIDDEN_NAME } from '../../core/access/hidden-names.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { isQueueId } from '../../core/queues/queue.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Components } from '../../services/components.ts';
import type { RoutedOutcome } from '../../services/exchanges/publish-to-exchange.ts';
import { findQueue } from '../../services/queues/queue-catalog.ts';
import { inWaves } from '../../services/shared/in-waves.ts';

const REMEMBERED_DESTINATIONS_MAX = 10_000;

interface Dependencies {
  readonly components: Components;
  readonly telemetry: Telemetry;
}

/** The indexes of the messages of a publish that have such a property. */
export interface SuspectMessages {
  readonly prioritized: ReadonlySet<number>;
  readonly unfilterable: ReadonlySet<number>;
}

export class IgnoredProperties {
  readonly #dependencies: Dependencies;
  /** By id. The type of a queue never changes. */
  readonly #checked = new Set<string>();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Never rejects, because the messages are stored. */
  async check(outcomes: readonly RoutedOutcome[], messages: SuspectMessages): Promise<void> {
    await inWaves(outcomes, async ({ destination: { kind, name, id }, indexes = [] }) => {
      if (kind !== 'stream' || this.#checked.has(id)) return;
      const isQueue = isQueueId(id);
      if (isQueue && name === HIDDEN_NAME) return;
      const suspects = isQueue ? messages.prioritized : messages.unfilterable;
      if (!indexes.some((index) => suspects.has(index))) return;
      if (this.#checked.size === REMEMBERED_DESTINATIONS_MAX) this.#checked.clear();
      this.#checked.add(id);
      if (isQueue) await this.#checkPriority(name);
      else this.#reportFilterValue(name, id);
    });
  }

  async #checkPriority(name: StreamName): Promise<void> {
    const { components, telemetry } = this.#dependencies;
    const queue = await findQueue(components, name).catch(() => undefined);
    const { type, count_deliveries: isQuorum } = queue?.definition.declared ?? {};
    if (!isQuorum || type === 'priority') return;
    telemetry.warn('priority_ignored', {
      queue: name,
      message: 'the queue ignores message priorities; to use them, create it with x-max-priority',
    });
  }

  /** The outcome has no name if the publisher has no scope on the stream (SPEC A5). */
  #reportFilterValue(name: string, id: string): void {
    this.#dependencies.telemetry.warn('filter_value_ignored', {
      ...(name === HIDDEN_NAME ? { stream_id: id } : { stream: name }),
      message:
        'the header x-stream-filter-value of a message is not text, so a filter for its value does not match; publish it as a string',
    });
  }
}
