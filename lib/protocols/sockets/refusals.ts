/** Counts refused connections, and logs them at a bounded rate, because clients reconnect in a loop. */
import type { Clock } from '../../ports/clock.ts';
import type { Counter, Meter } from '../../ports/meter.ts';
import type { Telemetry } from '../../ports/telemetry.ts';

const REASONS = ['connection_limit', 'store_unavailable', 'tls', 'handshake'] as const;
const LOG_EVERY_MS = 10_000;

type Reason = (typeof REASONS)[number];
type Details = Parameters<Telemetry['warn']>[1];

export const PROTOCOL_TITLES = { amqp: 'AMQP', mqtt: 'MQTT', stream: 'RabbitMQ stream' };

export type Protocol = keyof typeof PROTOCOL_TITLES;

interface Dependencies {
  readonly protocol: Protocol;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
  readonly meter: Meter | undefined;
}

export class Refusals {
  readonly #dependencies: Dependencies;
  readonly #counters: ReadonlyMap<Reason, Counter | undefined>;
  /** The refusals that are not logged yet, with the details of the latest. */
  readonly #pending = new Map<Reason, Details & { readonly count: number }>();
  #cancelAlarm: (() => void) | undefined;

  constructor(dependencies: Dependencies) {
    const counters = dependencies.meter?.counters({
      name: `varve_${dependencies.protocol}_refused_connections_total`,
      help: `${PROTOCOL_TITLES[dependencies.protocol]} connections refused, by reason.`,
      labels: ['reason'],
    });
    this.#dependencies = dependencies;
    this.#counters = new Map(REASONS.map((reason) => [reason, counters?.with({ reason })]));
  }

  add(reason: Reason, details: Details): void {
    this.#counters.get(reason)?.add(1);
    this.#pending.set(reason, { count: (this.#pending.get(reason)?.count ?? 0) + 1, ...details });
    if (this.#cancelAlarm === undefined) this.#logAndWait();
  }

  stop(): void {
    this.#cancelAlarm?.();
    this.#log();
  }

  #logAndWait(): void {
    this.#cancelAlarm =
      this.#pending.size === 0
        ? undefined
        : this.#dependencies.clock.alarm(LOG_EVERY_MS, () => this.#logAndWait());
    this.#log();
  }

  #log(): void {
    for (const [reason, details] of this.#pending)
      this.#dependencies.telemetry.warn(`${this.#dependencies.protocol}_connections_refused`, {
        reason,
        ...details,
      });
    this.#pending.clear();
  }
}
