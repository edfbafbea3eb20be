/** The queue of outgoing events. A message's key is the customer's id. */
import { connect } from 'varve/client';

export interface WebhookEvent {
  /** Unlike the message's offset, it stays the same after a redrive. */
  readonly id: string;
  readonly type: string;
  readonly data: unknown;
}

export const webhooks = connect({ transport: 'node' }).queue<WebhookEvent>('webhooks');

/** With `max_in_flight_per_key` in varve.yaml, these keep a slow customer from delaying the others. */
export const TARGET_SETTINGS = { batchSize: 1, concurrency: 100 };
