/**
 * Sends the nacks of one claim, one request at a time. Failures that differ at most in their reasons share a
 * request, and the keys take turns (SPEC K24).
 */
import { NACK_REASONS_MAX } from '../../wire/request-limits.ts';
import { ignored } from '../resources/group-request.ts';
import type { Rejection } from './nack.ts';
import type { DeliveredMessage } from './received.ts';

type SendNack = (failures: readonly Failure[]) => Promise<unknown>;

export interface Failure {
  readonly message: DeliveredMessage;
  readonly rejection: Rejection;
}

export class NackBatcher {
  readonly #send: SendNack;
  /** The number of each key's latest turn, from 1. */
  readonly #lastTurns = new Map<string | undefined, number>();
  #turns = 0;
  #waiting: Failure[] = [];
  #flushing: Promise<void> | undefined;

  constructor(send: SendNack) {
    this.#send = send;
  }

  add(message: DeliveredMessage, rejection: Rejection): void {
    this.#waiting.push({ message, rejection });
    this.#flushing ??= this.#flush();
    // The error surfaces when the batcher is awaited.
    this.#flushing.catch(ignored);
  }

  async flushed(): Promise<void> {
    await this.#flushing;
  }

  async #flush(): Promise<void> {
    while (this.#waiting.length > 0) {
      const next = this.#nextInTurn();
      this.#lastTurns.set(next.message.key, ++this.#turns);
      const shared = this.#sharingWith(next);
      this.#waiting = this.#waiting.filter((one) => !shared.has(one));
      await this.#send([...shared]);
    }
    this.#flushing = undefined;
  }

  /** All identical failures, or a few with other reasons too if those are more. */
  #sharingWith(next: Failure): ReadonlySet<Failure> {
    const { reason } = next.rejection;
    const alike = this.#waiting.filter(({ rejection }) =>
      sameText({ ...rejection, reason }, next.rejection),
    );
    const identical = alike.filter(({ rejection }) => rejection.reason === reason);
    if (identical.length >= NACK_REASONS_MAX) return new Set(identical);
    return new Set([...new Set([...identical, ...alike])].slice(0, NACK_REASONS_MAX));
  }

  /** The earliest failure of the key whose last turn is longest ago. */
  #nextInTurn(): Failure {
    const lastTurnOf = ({ message }: Failure): number => this.#lastTurns.get(message.key) ?? 0;
    return this.#waiting.reduce((next, one) => (lastTurnOf(one) < lastTurnOf(next) ? one : next));
  }
}

function sameText(one: Rejection, other: Rejection): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}
