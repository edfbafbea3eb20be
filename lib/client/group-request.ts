/**
 * Sends group requests. All are retried, because the server recognizes those that already took effect (SPEC S2, S3).
 */
import { jsonRequest } from './json-request.ts';
import { decodedAnswer } from './message-object.ts';
import type { Polling } from './polling.ts';
import type { DeliveryTools } from './publish-delivery.ts';
import { retried } from './retry.ts';
import type { StopDeadline } from './stop-deadline.ts';
import type { ClientRequest } from './transport.ts';

export interface GroupPlace extends DeliveryTools {
  readonly polling?: Polling;
  readonly isQueue?: true;
  /** The group's name. */
  readonly group?: string;
  /** Set for the requests of a loop. */
  readonly deadline?: StopDeadline;
  readonly path: (...steps: readonly string[]) => string;
}

export interface GroupRequest extends Pick<ClientRequest, 'method' | 'query' | 'waitMs'> {
  readonly steps?: readonly string[];
  readonly body?: object;
  /** Also cancels retries. */
  readonly signal?: AbortSignal | undefined;
}

/** Treats an undecodable response as truncated and retries. */
export async function askGroup<Result>(
  { retrying, path, deadline, ...place }: GroupPlace,
  { steps = [], body, signal = place.signal, ...request }: GroupRequest,
  decode: (bytes: Uint8Array) => Result,
): Promise<Result> {
  const attempt = jsonRequest(place, { ...request, path: path(...steps) }, body);
  const send = (limited: AbortSignal) =>
    retried(retrying, limited, async () => {
      const bytes = await attempt(limited);
      return decodedAnswer('the body', () => decode(bytes));
    });
  return await (deadline ? deadline.limit(signal, send) : send(signal));
}

export function ignored(): void {}

export function parseText(bytes: Uint8Array) {
  return JSON.parse(new TextDecoder().decode(bytes));
}
