/**
 * Resolves the delays in a publish to an exchange. A delay comes from a message field or from the `x-delay` header,
 * which only applies if the message passes a delayed exchange (SPEC L2, L3).
 */

import {
  DELAY_HEADER,
  parseDelayHeader,
  planDue,
  type RequestedDelay,
  truncatedDelay,
} from '../../core/delayed/delay.ts';
import type { DelayVerdict } from '../../core/exchanges/compiled-exchange.ts';
import { NOT_DELAYED } from '../../core/exchanges/compiled-exchange.ts';
import type { RoutedHeaders } from '../../core/exchanges/headers-matcher.ts';
import { hasKey, type Idempotency } from '../../core/log/idempotency.ts';
import { invalid } from '../shared/log-error.ts';
import type { DelayRequest } from './delay-messages.ts';

export interface DelayRules {
  /** Reads `x-delay` as the brokers do. */
  readonly truncates?: boolean | undefined;
  readonly idempotency?: Idempotency | undefined;
}

export class RequestedDelays {
  readonly #byField: ReadonlyMap<number, DelayRequest>;
  readonly #nowMs: number;
  readonly #dueMs = new Map<number, number>();
  readonly #truncates: boolean;
  readonly #idempotency: Idempotency | undefined;

  constructor(
    delayed: readonly DelayRequest[],
    nowMs: number,
    { truncates = false, idempotency }: DelayRules = {},
  ) {
    this.#idempotency = idempotency;
    this.#truncates = truncates;
    this.#byField = new Map(delayed.map((requested) => [requested.index, requested]));
    this.#nowMs = nowMs;
  }

  /** Due times of the messages delayed so far, by index. */
  get dueMs(): ReadonlyMap<number, number> {
    return this.#dueMs;
  }

  /** Call if the target exchange is not delayed. Delay fields apply only to that exchange. */
  rejectDelayFields(exchange: string): void {
    const [first] = this.#byField.values();
    if (first === undefined) return;
    const { field } = first;
    throw invalid(
      field,
      `${field}: exchange ${JSON.stringify(exchange)} is not delayed; omit the field or declare an exchange with delayed: true`,
    );
  }

  /** Sends these messages to their delayed exchanges although they have no delay. */
  holdAgain(indexes: readonly number[]): void {
    for (const index of indexes) this.#dueMs.set(index, this.#nowMs);
  }

  verdict(index: number, headers: RoutedHeaders): DelayVerdict {
    if (this.#dueMs.has(index)) return { kind: 'held' };
    const requested = this.#byField.get(index);
    const hasHeader = headers.has(DELAY_HEADER);
    if (requested === undefined && !hasHeader) return NOT_DELAYED;
    const field = `headers.${DELAY_HEADER}`;
    if (requested !== undefined && hasHeader) {
      return {
        kind: 'reject',
        field,
        reason: `${field} and ${requested.field} are mutually exclusive`,
      };
    }
    const header = headers.valueOf(DELAY_HEADER);
    const parsed =
      requested === undefined
        ? parseDelayHeader(this.#truncates ? truncatedDelay(header) : header)
        : { kind: 'ok' as const, delay: requested.delay };
    const at = requested === undefined ? field : (requested.field.split('.').at(-1) ?? field);
    if (parsed.kind === 'reject') return rejected(at, parsed.reason);
    const planned = planDue(parsed.delay, this.#nowMs);
    if (planned.kind === 'reject') return rejected(at, planned.reason);
    const dueMs = planned.dueMs ?? this.#dueWhenLate(index, parsed.delay);
    if (dueMs === undefined) return NOT_DELAYED;
    this.#dueMs.set(index, dueMs);

    return { kind: 'held' };
  }

  /** An attempt before `deliver_at` recorded its key in the exchange, so a later one must be checked there too (SPEC M11). */
  #dueWhenLate(index: number, { kind }: RequestedDelay): number | undefined {
    return kind === 'at' && hasKey(this.#idempotency, index) ? this.#nowMs : undefined;
  }
}

function rejected(field: string, reason: string): DelayVerdict {
  return { kind: 'reject', field, reason: `${field}: ${reason}` };
}
