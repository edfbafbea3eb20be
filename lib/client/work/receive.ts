/** Sends a group receive. A retry with the same request id returns the same claim (SPEC S2). */

import { BINARY_CLAIM_TYPE } from '../../wire/binary-claim.ts';
import type { Gap } from '../read/page.ts';
import { askGroup, type GroupPlace } from '../resources/group-request.ts';
import type { Duration, Terms } from '../resources/group-settings.ts';
import { warnOnConsole } from '../shared/options.ts';
import { wholeTime } from '../shared/whole-times.ts';
import type { Retrying } from '../transport/retry.ts';
import type { Settlement } from './claim.ts';
import { parseOrdering } from './order.ts';
import { decodeReceived, type Received } from './received.ts';

const HEADERS = { accept: `${BINARY_CLAIM_TYPE}, application/json` };

export interface ReceiveRequest {
  readonly member: string | undefined;
  readonly requestId: string;
  readonly max: number | undefined;
  /** How long to wait for the first message. */
  readonly waitSeconds: number;
  readonly lease?: Duration | undefined;
  /** Acknowledged in the same write. If that fails, no messages are claimed. */
  readonly settle?: Settlement | undefined;
  /** Asks for a batch under stream order. */
  readonly keepsOrder?: boolean | undefined;
  /** After an empty result, the caller receives again with the same `requestId`. */
  readonly isRepeated?: boolean;
  readonly signal: AbortSignal | undefined;
}

/** Without a lease, the current one of the group or queue applies. */
export function receive(
  place: GroupPlace,
  {
    member,
    requestId,
    max,
    waitSeconds,
    lease,
    settle,
    keepsOrder,
    isRepeated,
    signal,
  }: ReceiveRequest,
): Promise<Received> {
  const waiting = (seconds: number) => ({
    waitMs: seconds * 1_000,
    body: {
      member,
      request_id: requestId,
      settle,
      max,
      // The API takes a number only for whole seconds.
      wait: seconds % 1 > 0 ? `${wholeTime(seconds * 1_000)}ms` : seconds,
      lease: wholeTime(lease),
      keeps_order: keepsOrder || undefined,
    },
  });
  const request = {
    method: 'POST',
    steps: ['receive'],
    headers: HEADERS,
    signal,
    ...waiting(waitSeconds),
  } as const;
  if (!isRepeated || typeof lease !== 'number') return askGroup(place, request, decodeReceived);
  // The failed request may have made a claim, whose lease would end if its retry hung in a long wait.
  return askGroup(place, { ...request, leaseMs: lease, again: waiting(0) }, decodeReceived);
}

/** The terms of a received claim. The ordering and the mode may have changed since `known` was loaded. */
export function termsOfClaim({ ordering, isSingleActive }: Received, known: Terms): Terms {
  return { ...known, ...parseOrdering(ordering), isSingleActive: isSingleActive === true };
}

/** The default of `onGap`. */
export function warnOfGap(
  { warn = warnOnConsole, path }: GroupPlace,
  { requested, firstAvailable, missing, lost }: Gap,
): void {
  const cause = lost ? 'are missing from storage' : 'were removed by retention or a trim';
  warn(
    `${missing} unprocessed messages of ${path()} between offsets ${requested} and ${firstAvailable - 1} ${cause}; handle this with onGap`,
  );
}

/** A random id of 32 hex digits. */
export function drawName({ random }: Pick<Retrying, 'random'>): string {
  const part = () => Math.floor(random() * 2 ** 32).toString(16);
  return Array.from({ length: 4 }, () => part().padStart(8, '0')).join('');
}
