/** Cancels a selection of delayed messages, one bounded request after another. */
import { linkAbort } from '../../wire/linked-abort.ts';
import { ClientError } from '../shared/client-error.ts';
import { decodedAnswer } from '../shared/message-object.ts';
import { requireObject } from '../shared/options.ts';
import { jsonRequest } from '../transport/json-request.ts';
import { retried } from '../transport/retry.ts';
import { parseText } from './group-request.ts';
import type { Resource } from './resource.ts';
import { selectionFields, selectionResource } from './scan-delayed.ts';

export interface CancelControls {
  /** Gets the totals before anything is cancelled, and after each request. */
  readonly onProgress?: (totals: CancelledDelayed) => unknown;
  readonly signal?: AbortSignal;
  /** Cancels nothing, and only returns the `accepted_until` that bounds a later run. */
  readonly dryRun?: boolean;
}

export interface CancelledDelayed {
  /** None of these arrives. */
  readonly cancelled: number;
  /** These were already being delivered. */
  readonly delivering: number;
  /** Messages accepted from this time on stay. To continue a run that failed, pass it as `acceptedUntil`, without `all`. */
  readonly accepted_until: number;
  /** A response was lost, so both counts can be too low. */
  readonly lower_bound: boolean;
}

interface CancelledPart extends Omit<CancelledDelayed, 'lower_bound'> {
  readonly cursor?: string;
}

export async function cancelInParts(
  delayed: Resource,
  options: CancelControls,
): Promise<CancelledDelayed> {
  const { onProgress, signal, dryRun, ...selection } = requireObject(
    options,
    'options',
    "{ queue: 'mail', all: true }",
  );
  const { tools, path } = selectionResource(delayed).at('cancel');
  const fields = selectionFields(selection);
  const abort = linkAbort(tools.signal, signal);
  let isLowerBound = false;
  const send = (body: object): Promise<CancelledPart> =>
    retried(tools.retrying, abort.signal, async () => {
      try {
        const bytes = await jsonRequest(tools, { method: 'POST', path }, body)(abort.signal);
        return decodedAnswer('the body', () => parseText(bytes));
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        isLowerBound ||= error.sideEffects === 'possible' || error.code === 'bad_answer';
        throw error;
      }
    });
  try {
    // Fixes the start of the run by the service's clock, so that no retry can move it.
    const { accepted_until: acceptedUntil } = await send({ ...fields, dry_run: true });
    isLowerBound = false;
    let totals: CancelledDelayed = {
      cancelled: 0,
      delivering: 0,
      accepted_until: acceptedUntil,
      lower_bound: false,
    };
    if (dryRun) return totals;
    await onProgress?.(totals);
    let cursor: string | undefined;
    do {
      const part = await send({ ...fields, all: undefined, accepted_until: acceptedUntil, cursor });
      cursor = part.cursor;
      totals = {
        cancelled: totals.cancelled + part.cancelled,
        delivering: totals.delivering + part.delivering,
        accepted_until: part.accepted_until,
        lower_bound: isLowerBound,
      };
      await onProgress?.(totals);
    } while (cursor !== undefined);
    return totals;
  } finally {
    abort.end();
  }
}
