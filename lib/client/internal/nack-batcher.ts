/**
 * Sends the nacks of one claim, one request at a time. Identical failures that occur during a request share a later
 * one, and the keys take turns (SPEC K24).
 */
import { ignored } from '../group-request.ts';
import type { Rejection } from '../nack.ts';
import type { DeliveredMessage } from '../received.ts';

type SendNack = (messages: readonly DeliveredMessage[], rejection: Rejection) => Promise<unknown>;

interface Failure {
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
      const { message, rejection } = this.#nextInTurn();
      this.#lastTurns.set(message.key, ++this.#turns);
      const isAlike = (one: Failure) => sameText(one.rejection, rejection);
      const alike = this.#waiting.filter(isAlike);
      this.#waiting = this.#waiting.filter((one) => !isAlike(one));
      await this.#send(
        alike.map((one) => one.message),
        rejection,
      );
    }
    this.#flushing = undefined;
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
