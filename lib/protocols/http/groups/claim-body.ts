/** Converts receive and settlement bodies to service requests (SPEC S2, S3, S7). */

import type * as z from 'zod';
import { NACK_DELAY_MS_MAX, type Rejection } from '../../../core/groups/fail-delivery.ts';
import { truncatedReason } from '../../../core/groups/failure-reason.ts';
import { parseMemberName } from '../../../core/groups/group.ts';
import { LEASE_MS_MAX, LEASE_MS_MIN } from '../../../core/groups/parse-group.ts';
import type { Selection } from '../../../core/groups/plan-settlement.ts';
import { describeDuration, formatDuration, parseDuration } from '../../../core/values/duration.ts';
import type { SettlementRequest } from '../../../services/groups/settlement-request.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { parseErrorType } from '../push/handler-error.ts';
import { waitMs } from '../schemas/wait.ts';
import { validName } from '../shared/path-parameters.ts';
import type { acknowledgeClaimSchema, receiveSchema, rejectClaimSchema } from './claim.schemas.ts';
import { receiveDefaults, type requeueSchema } from './claim.schemas.ts';

type ReceiveBody = z.output<ReturnType<typeof receiveSchema>>;
type SelectionBody = Pick<
  z.output<ReturnType<typeof acknowledgeClaimSchema>>,
  'offsets' | 'through' | 'all'
>;
type RejectionBody = z.output<ReturnType<typeof rejectClaimSchema>>;

export function receiveOf(written: ReceiveBody) {
  const { member, max, wait, lease, request_id, settle, keeps_order } = written;
  return {
    ...(member !== undefined && { member: validName(parseMemberName(member), 'member') }),
    max: max ?? receiveDefaults.max,
    ...(keeps_order && { keepsOrder: true }),
    waitMs: waitMs(wait),
    ...(lease !== undefined && { leaseMs: leaseMs(lease) }),
    ...(request_id !== undefined && { requestId: request_id }),
    ...(settle && { settle: acknowledgementOf(settle, 'settle.') }),
  };
}

export function leaseMs(lease: string | number): number {
  return durationMs(lease, 'lease', { min: LEASE_MS_MIN, max: LEASE_MS_MAX });
}

/** `fieldPath` prefixes field names in errors. */
export function acknowledgementOf(
  { claim, ...selection }: SelectionBody & { readonly claim: string },
  fieldPath = '',
): SettlementRequest {
  return { claim, selection: selectionOf(selection, fieldPath) };
}

export function rejectionOf({
  claim,
  delay,
  pause_key,
  terminal = false,
  reason,
  reasons,
  error_type,
  ...selection
}: RejectionBody): SettlementRequest {
  if (delay !== undefined && terminal) {
    throw invalid('delay', 'delay and terminal are mutually exclusive');
  }
  if (pause_key && delay === undefined)
    throw invalid('pause_key', 'pause_key needs a delay, which is the length of the pause');
  if (reasons && reason !== undefined)
    throw invalid('reasons', 'reason and reasons are mutually exclusive');
  const type = parseErrorType(error_type);
  return {
    claim,
    selection: selectionOf(selection, ''),
    ...(reasons && { reasons: reasonsByOffset(selection.offsets, reasons) }),
    rejection: {
      ...kindOf(delay, terminal),
      ...(pause_key && { pausesKey: true }),
      reason: truncatedReason(reason ?? reasons?.find(Boolean) ?? ''),
      ...(type && { error: { type } }),
    },
  };
}

function reasonsByOffset(
  offsets: readonly number[] = [],
  reasons: readonly string[],
): ReadonlyMap<number, string> {
  const byOffset = new Map(offsets.map((at, index) => [at, truncatedReason(reasons[index] ?? '')]));
  if (offsets.length === reasons.length && byOffset.size === reasons.length && reasons.length > 0)
    return byOffset;
  throw invalid('reasons', 'reasons needs one entry for each of offsets, which must all differ');
}

export function requeueOf({
  requeue = true,
  ...body
}: z.output<ReturnType<typeof requeueSchema>>): SettlementRequest {
  if (body.delay !== undefined && !requeue)
    throw invalid('delay', 'a message that is not requeued cannot be delayed; remove one of them');
  return rejectionOf({ ...body, terminal: !requeue });
}

function kindOf(delay: string | number | undefined, terminal: boolean): Omit<Rejection, 'reason'> {
  if (delay === undefined) return { kind: terminal ? 'terminal' : 'failed' };
  return {
    kind: 'delayed',
    delayMs: durationMs(delay, 'delay', { min: 0, max: NACK_DELAY_MS_MAX }),
  };
}

function selectionOf({ offsets, through, all }: SelectionBody, fieldPath: string): Selection {
  if (offsets === undefined && through === undefined) return { kind: 'all' };
  const specified = Object.entries({ offsets, through, all }).filter(
    ([, one]) => one !== undefined,
  );
  const [, second] = specified;
  if (second !== undefined) {
    const field = `${fieldPath}${second[0]}`;
    throw invalid(field, `${field}: offsets, through and all are mutually exclusive`);
  }
  if (offsets !== undefined) return { kind: 'offsets', offsets };
  return through === undefined ? { kind: 'all' } : { kind: 'through', offset: through };
}

interface DurationBounds {
  readonly min: number;
  readonly max: number;
}

function durationMs(value: string | number, field: string, { min, max }: DurationBounds): number {
  const parsed = parseDuration(value);
  if (parsed.kind === 'reject') throw invalid(field, `${field}: ${parsed.reason}`);
  if (parsed.ms >= min && parsed.ms <= max) return parsed.ms;
  throw invalid(
    field,
    `${field} must be at least ${formatDuration(min)} and at most ${formatDuration(max)}, not ${describeDuration(value)}`,
  );
}
