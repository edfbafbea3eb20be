/** Logs once that a queue ignores priorities, which a quorum queue of RabbitMQ 4 honours without a setting (SPEC AM21). */

import { HIDDEN_NAME } from '../../core/access/hidden-names.ts';
import { isQueueId } from '../../core/queues/queue.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Components } from '../../services/components.ts';
import type { RoutedOutcome } from '../../services/exchanges/publish-to-exchange.ts';
import { findQueue } from '../../services/queues/queue-catalog.ts';
import { inWaves } from '../../services/shared/in-waves.ts';

const REMEMBERED_QUEUES_MAX = 10_000;

interface Dependencies {
  readonly components: Components;
  readonly telemetry: Telemetry;
}

export class IgnoredPriorities {
  readonly #dependencies: Dependencies;
  /** By id. The type of a queue never changes. */
  readonly #checked = new Set<string>();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** `prioritized` has the indexes of the messages with a priority above 0. Never rejects, because they are stored. */
  async check(outcomes: readonly RoutedOutcome[], prioritized: ReadonlySet<number>): Promise<void> {
    const { components, telemetry } = this.#dependencies;
    await inWaves(outcomes, async ({ destination: { kind, name, id }, indexes = [] }) => {
      if (kind !== 'stream' || !isQueueId(id) || name === HIDDEN_NAME) return;
      if (this.#checked.has(id) || !indexes.some((index) => prioritized.has(index))) return;
      if (this.#checked.size === REMEMBERED_QUEUES_MAX) this.#checked.clear();
      this.#checked.add(id);
      const queue = await findQueue(components, name).catch(() => undefined);
      const { type, count_deliveries: isQuorum } = queue?.definition.declared ?? {};
      if (!isQuorum || type === 'priority') return;
      telemetry.warn('priority_ignored', {
        queue: name,
        message: 'the queue ignores message priorities; to use them, create it with x-max-priority',
      });
    });
  }
}
