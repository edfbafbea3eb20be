/** The order that the service keeps among the messages of a claim or call, which handlers must keep too (SPEC LR17). */
import type { DeliveredMessage } from './received.ts';

export interface Order {
  /** Messages with one key wait for each other, and the nack of one returns the later ones. */
  readonly isOrdered: boolean;
  /** Set if all messages count as having one key. */
  readonly isStreamOrdered?: boolean;
  /** Set if a returned message keeps its place. Its nack returns no other. */
  readonly isSingleActive?: boolean;
}

export function parseOrdering(ordering: string | undefined): Order {
  const isStreamOrdered = ordering === 'stream';
  return { isOrdered: isStreamOrdered || ordering === 'key', isStreamOrdered };
}

/** The key by which the service orders the message, if it does. */
export function orderKeyOf(order: Order, { key }: DeliveredMessage): string | undefined {
  if (order.isStreamOrdered) return '';
  return order.isOrdered ? key : undefined;
}

/** Whether later messages must wait for the handler of this one. */
export function holdsSuccessors(order: Order, message: DeliveredMessage, concurrency = 1): boolean {
  return isSequential(order, concurrency) || orderKeyOf(order, message) !== undefined;
}

/** Whether the messages run one at a time, and none starts after a failure. */
export function isSequential(order: Order, concurrency = 1): boolean {
  if (order.isOrdered) return order.isStreamOrdered === true;
  return order.isSingleActive === true && concurrency <= 1;
}
