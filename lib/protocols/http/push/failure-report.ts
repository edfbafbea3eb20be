/** Finds and reads the `batchItemFailures` of a successful response, also in another spelling or wrapping (SPEC PU8). */

import { NACK_DELAY_MS_MAX } from '../../../core/groups/fail-delivery.ts';
import { truncatedReason } from '../../../core/groups/failure-reason.ts';
import { messageIdOf } from '../../../core/log/restores.ts';
import type { CallResult, ItemFailure } from '../../../core/push/target.ts';
import { parseDuration } from '../../../core/values/duration.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import type { PushCall } from '../../../ports/push-caller.ts';
import { isFields } from '../../../wire/fields.ts';
import { parseErrorType } from './handler-error.ts';
import { offsetsOf } from './payloads.ts';

export const DONE: CallResult = { kind: 'done', failures: [] };
const INVALID: CallResult = { kind: 'failed', code: 'invalid_response' };

const MENTION = /batch[_-]?item[_-]?failure|item[_-]?identifier/i;
/** The field with any value but an empty one, in text that cannot be parsed. */
export const REPORT_PATTERN =
  /batch[_-]?item[_-]?failures?[\\"']{0,8}\s{0,8}[:=]\s{0,8}(?:\[\s{0,64}[^\s\]]|[^\s[n])/i;
const CUT_REPORT = /^\{.*"batchItemFailures"/s;
const DEPTH_MAX = 6;

interface Report {
  readonly entries: unknown;
  readonly isStandard: boolean;
  /** Declared beside the list. */
  readonly keepsOrder?: boolean;
}

export function reportedResult(text: string, call: PushCall): CallResult {
  const result = reportedFailures(text, call);
  if (result.kind !== 'done') return result;
  const { keepsOrder: isBesideList = false, ...done } = result;
  const response = parseJson(text);
  const keepsKeyOrder = call.ordering === 'key' && declaresKeyOrder(response);
  const mayHaveStopped = call.ordering === 'key' && !keepsKeyOrder && isLoneFailure(done.failures);
  // Under stream order, a failure ends the call anyway. The field then asks for batches, but only at the top level.
  const keepsOrder =
    call.ordering === 'stream'
      ? declaresOrder(response)
      : done.failures.length > 0 && (mayHaveStopped || isBesideList || declaresOrder(response));
  // The same call would follow at once, and without end.
  if (startsNothing(call, done.failures, keepsOrder)) return INVALID;
  const maxBatchSize = declaredBatchSize(response);
  return {
    ...done,
    ...(keepsOrder && { keepsOrder }),
    ...(keepsKeyOrder && { keepsKeyOrder }),
    ...(maxBatchSize && { maxBatchSize }),
  };
}

/** An invalid size only keeps the calls small (SPEC PU65). */
function declaredBatchSize(value: unknown): number | undefined {
  const size = isFields(value) && fieldsOf(value)['maxbatchsize'];
  return typeof size === 'number' && Number.isInteger(size) && size > 0 ? size : undefined;
}

/** How a handler for Kinesis or DynamoDB Streams reports that it has stopped (SPEC PU63). */
function isLoneFailure([first, ...others]: readonly ItemFailure[]): boolean {
  return first !== undefined && !first.isUnstarted && others.length === 0;
}

/** A handler that keeps the order of a whole call keeps that of each key. */
function declaresKeyOrder(value: unknown): boolean {
  return declaresOrder(value) || (isFields(value) && fieldsOf(value)['keepskeyorder'] === true);
}

function declaresOrder(value: unknown): boolean {
  return isFields(value) && fieldsOf(value)['keepsorder'] === true;
}

function startsNothing(
  call: PushCall,
  failures: readonly ItemFailure[],
  stopsAtFailure: boolean,
): boolean {
  if (failures.length === 0 || !failures.every(({ isUnstarted }) => isUnstarted)) return false;
  const offsets = offsetsOf(call);
  return stopsAtFailure
    ? failures.some(({ offset }) => offset === offsets[0])
    : failures.length === offsets.length;
}

function reportedFailures(text: string, call: PushCall): CallResult {
  // UTF-16 is not parsed, but its report must not be overlooked.
  const plain = text.replaceAll('\0', '');
  if (!MENTION.test(plain)) return DONE;
  const parsed = parseJson(text);
  if (parsed === undefined)
    return CUT_REPORT.test(plain) || REPORT_PATTERN.test(plain) ? INVALID : DONE;
  const reports = [...reportsIn(parsed, { depth: 0, isResult: true, idPrefix: call.idPrefix })];
  const [report, ...others] = reports.filter(({ entries }) => !isEmpty(entries));
  if (others.some(({ entries }) => JSON.stringify(entries) !== JSON.stringify(report?.entries)))
    return INVALID;
  const { entries = [] } = report ?? {};
  if (!Array.isArray(entries)) return INVALID;
  const result = listedFailures(entries, call);
  if (result.kind !== 'done') return result;
  const isOverlooked =
    reports.length === 0 && new RegExp(`identifier\\W+\\w*${call.idPrefix}`, 'i').test(plain);
  const isStandard =
    !isOverlooked &&
    reports.every((one) => one.isStandard) &&
    entries.every((entry) => entry?.itemIdentifier);
  return {
    ...result,
    ...(!isStandard && { isNonstandard: true }),
    ...(reports.some(({ keepsOrder }) => keepsOrder) && { keepsOrder: true }),
  };
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function isEmpty(entries: unknown): boolean {
  return entries === null || (Array.isArray(entries) && entries.length === 0);
}

function normalized(name: string): string {
  return name.replace(/[_-]/g, '').toLowerCase();
}

interface Place {
  readonly depth: number;
  /** The response itself, or its `body`. Anywhere else a report may be an echoed message, unless it has an id of this call. */
  readonly isResult: boolean;
  /** The value of a field such as `failures`. */
  readonly namesFailures?: boolean;
  readonly idPrefix: string;
}

function* reportsIn(value: unknown, place: Place): Generator<Report> {
  const { depth, isResult, idPrefix } = place;
  if (depth > DEPTH_MAX) return;
  if (typeof value === 'string') return yield* reportsInText(value, place);
  const list = [value].flat();
  if ((isResult || place.namesFailures) && isEntry(list[0], idPrefix))
    return yield { entries: list, isStandard: false };
  for (const [name, entries] of Object.entries(value ?? {})) {
    const key = normalized(name);
    if (!/^batchitemfailures?$/.test(key))
      yield* reportsIn(entries, {
        idPrefix,
        depth: depth + 1,
        isResult: isResult && key === 'body',
        namesFailures: /fail|error|retr[yi]|reject/.test(key),
      });
    else if (isResult || JSON.stringify(entries).includes(idPrefix))
      yield {
        entries,
        isStandard: depth === 0 && name === 'batchItemFailures',
        keepsOrder: declaresOrder(value),
      };
  }
}

function* reportsInText(text: string, place: Place): Generator<Report> {
  if (!MENTION.test(text)) return;
  const parsed = parseJson(text);
  if (parsed !== undefined) yield* reportsIn(parsed, { ...place, depth: place.depth + 1 });
  else if (text.includes(place.idPrefix) && REPORT_PATTERN.test(text))
    yield { entries: text, isStandard: false };
}

function isEntry(value: unknown, idPrefix: string): boolean {
  const id = isFields(value) && fieldsOf(value)['itemidentifier'];
  return typeof id === 'string' && id.includes(idPrefix);
}

/** An entry can also be only the id. */
function fieldsOf(entry: unknown): Fields {
  if (!isFields(entry)) return { itemidentifier: entry };
  return Object.fromEntries(
    Object.entries(entry).map(([name, value]) => [normalized(name), value]),
  );
}

function listedFailures(entries: readonly unknown[], call: PushCall): CallResult {
  if (entries.length === 0) return DONE;
  const offsets = new Map<unknown, number>(
    offsetsOf(call).map((offset) => [messageIdOf(call, offset), offset]),
  );
  const failures = new Map<number, ItemFailure>();
  for (const entry of entries.map(fieldsOf)) {
    const offset = offsets.get(entry['itemidentifier']);
    if (offset === undefined) return { kind: 'failed', code: 'unknown_item_identifier' };
    const fields = nackFields(entry);
    if (fields === undefined) return INVALID;
    if (!failures.has(offset)) failures.set(offset, { offset, ...fields });
  }
  return { kind: 'done', failures: [...failures.values()] };
}

/** Returns undefined if a field is invalid. Null means absent, as many serializers write it. */
function nackFields(
  entry: Readonly<Record<string, unknown>>,
): Omit<ItemFailure, 'offset'> | undefined {
  if (entry['unstarted'] === true) return { isUnstarted: true };
  const errorType = parseErrorType(entry['errortype']);
  const [reason, terminal] = [entry['reason'] ?? '', entry['terminal'] ?? false];
  if (typeof reason !== 'string' || typeof terminal !== 'boolean') return undefined;
  const fields = {
    ...(reason && { reason: truncatedReason(reason) }),
    ...(errorType && { errorType }),
    ...(terminal && { terminal }),
    ...(entry['pausekey'] === true && { pausesKey: true as const }),
  };
  const delay = entry['delay'] ?? null;
  if (delay === null) return fields;
  const delayMs = delayMsOf(delay);
  return terminal || delayMs === undefined ? undefined : { ...fields, delayMs };
}

/** Undefined if the delay is invalid. */
function delayMsOf(delay: unknown): number | undefined {
  if (typeof delay !== 'string' && typeof delay !== 'number') return undefined;
  const parsed = parseDuration(delay);
  return parsed.kind === 'reject' || parsed.ms > NACK_DELAY_MS_MAX ? undefined : parsed.ms;
}
