/**
 * Sends group requests. All are retried, because the server recognizes those that already took effect (SPEC S2, S3).
 */

import type { DeliveryTools } from '../publish/publish-delivery.ts';
import type { Polling } from '../read/polling.ts';
import { decodedAnswer } from '../shared/message-object.ts';
import type { StopDeadline } from '../shared/stop-deadline.ts';
import { jsonRequest } from '../transport/json-request.ts';
import { retried } from '../transport/retry.ts';
import { type ClientRequest, isTimeout } from '../transport/transport.ts';

export interface GroupPlace extends DeliveryTools {
  readonly polling?: Polling;
  readonly isQueue?: true;
  /** The group's name. */
  readonly group?: string;
  /** Set for the requests of a loop. */
  readonly deadline?: StopDeadline;
  readonly path: (...steps: readonly string[]) => string;
}

export interface GroupRequest
  extends Pick<ClientRequest, 'method' | 'query' | 'headers' | 'waitMs'> {
  readonly steps?: readonly string[];
  readonly body?: object;
  /** The lease that runs, or may begin, during this request. */
  readonly leaseMs?: number | undefined;
  /** Replaces parts of the request in a retry. */
  readonly again?: Pick<GroupRequest, 'body' | 'waitMs'>;
  /** Also cancels retries. */
  readonly signal?: AbortSignal | undefined;
}

/** Leaves time for several attempts after an outage of half the lease. */
const ATTEMPTS_PER_LEASE = 10;
const PATIENCE_MS_MIN = 500;
/** So that a slow link or server is waited for in the end. */
const PATIENCE_GROWTH = 1.5;

/** How long an answer may be overdue before the request is sent again (SPEC LR35). */
function patienceMs(leaseMs: number, timeouts: number): number {
  const firstMs = Math.max(leaseMs / ATTEMPTS_PER_LEASE, PATIENCE_MS_MIN);
  return Math.ceil(firstMs * PATIENCE_GROWTH ** timeouts);
}

/** Treats an undecodable response as truncated and retries. */
export async function askGroup<Result>(
  { retrying, path, deadline, ...place }: GroupPlace,
  { steps = [], signal = place.signal, leaseMs, again, ...first }: GroupRequest,
  decode: (bytes: Uint8Array) => Result,
): Promise<Result> {
  let [attempts, timeouts] = [0, 0];
  const attempt = async (limited: AbortSignal): Promise<Result> => {
    const { body, ...request } = attempts++ > 0 ? { ...first, ...again } : first;
    const limit = leaseMs === undefined ? undefined : patienceMs(leaseMs, timeouts);
    const send = jsonRequest(place, { ...request, path: path(...steps), patienceMs: limit }, body);
    const bytes = await send(limited).catch((error: unknown) => {
      if (isTimeout(error)) timeouts++;
      throw error;
    });
    return decodedAnswer('the body', () => decode(bytes));
  };
  const send = (limited: AbortSignal) => retried(retrying, limited, () => attempt(limited));
  return await (deadline ? deadline.limit(signal, send) : send(signal));
}

export function ignored(): void {}

export function parseText(bytes: Uint8Array) {
  return JSON.parse(new TextDecoder().decode(bytes));
}
