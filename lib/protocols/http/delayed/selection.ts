/** Parses the selection of a scan or a cancellation, and the cursor that continues it (SPEC L21). */
import { createHash } from 'node:crypto';
import * as z from 'zod';
import type { TimeRange } from '../../../core/delayed/delayed-selection.ts';
import { parseExchangeName } from '../../../core/exchanges/exchange.ts';
import { parseQueueName, parseStreamName } from '../../../core/log/ids.ts';
import { parseSuperStreamName } from '../../../core/super-streams/super-stream.ts';
import { parseInstant } from '../../../core/values/instant.ts';
import type { ScanPositions } from '../../../ports/timers.ts';
import type { DelayedOwner } from '../../../services/delayed/delayed-owner.ts';
import type { SelectionRequest } from '../../../services/delayed/select-delayed.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { lazy } from '../schemas/lazy.ts';
import { validName } from '../shared/path-parameters.ts';

/** An error names the first of those that are given. */
const OWNER_FIELDS = ['queue', 'exchange', 'stream', 'super_stream'] as const;
/** The year 9999. A later time is in a smaller unit than milliseconds. */
const TIME_MS_MAX = 253_402_300_800_000;

type OwnerFields = { readonly [Field in (typeof OWNER_FIELDS)[number]]?: string | undefined };
type TimeField = `${'accepted' | 'due'}_${'from' | 'until'}`;
type TimeFields = { readonly [Field in TimeField]?: string | number | undefined };

export interface ParsedSelection extends SelectionRequest {
  /** Undefined after the last part. A cancellation also passes on the time at which it began. */
  cursorFor(next: ScanPositions | undefined, acceptedUntilMs?: number): string | undefined;
}

export function parseOwner(fields: OwnerFields): DelayedOwner | undefined {
  const [field, ...others] = OWNER_FIELDS.filter((name) => fields[name] !== undefined);
  if (field === undefined) return undefined;
  if (others.length > 0)
    throw invalid(field, `${others.join(', ')} and ${field} are mutually exclusive`);
  const text = fields[field] ?? '';
  if (field === 'queue')
    return { kind: 'stream', name: validName(parseQueueName(text), field), isQueue: true };
  if (field === 'stream') return { kind: field, name: validName(parseStreamName(text), field) };
  if (field === 'exchange') return { kind: field, name: validName(parseExchangeName(text), field) };
  return { kind: field, name: validName(parseSuperStreamName(text), field) };
}

export function parseIdBound(field: string, text: string | undefined): string | undefined {
  if (text === undefined || /^(?:[0-9a-f]{2}){0,22}$/.test(text)) return text || undefined;
  throw invalid(
    field,
    `${field} must be the id of a delayed message, such as the last of the previous page`,
  );
}

/** A cursor fits only the operation and the selection that it came from, or it would skip messages. */
export function parseSelection(
  operation: 'scan' | 'cancel',
  fields: OwnerFields & TimeFields & { readonly cursor?: string | undefined },
): ParsedSelection {
  const by = parseOwner(fields);
  const due = parseRange('due', fields);
  const accepted = parseRange('accepted', fields);
  const digestOf = (untilMs: number | undefined): string =>
    createHash('sha256')
      .update(JSON.stringify([operation, by, due, accepted.fromMs, untilMs]))
      .digest('base64url')
      .slice(0, 8);
  const cursor = fields.cursor === undefined ? undefined : decodeCursor(fields.cursor);
  const beganMs = cursor?.beganMs;
  const untilMs =
    beganMs === undefined ? accepted.untilMs : Math.min(accepted.untilMs ?? beganMs, beganMs);
  if (fields.cursor !== undefined && cursor?.digest !== digestOf(untilMs))
    throw invalid(
      'cursor',
      'cursor must come from the previous response, with the same selection; omit it to start again',
    );
  return {
    by,
    due,
    accepted: { ...accepted, untilMs },
    positions: cursor?.positions,
    cursorFor(positions, acceptedUntilMs) {
      const next = {
        digest: digestOf(acceptedUntilMs ?? untilMs),
        positions,
        beganMs: acceptedUntilMs,
      };
      return positions && Buffer.from(JSON.stringify(next)).toString('base64url');
    },
  };
}

/** Elsewhere null means absent, but here that would cancel more. JSON has null for an invalid date. */
export function refusingNullTimes(fields: object): object {
  for (const [name, value] of Object.entries(fields))
    if (value === null && /^(?:accepted|due)_(?:from|until)$/.test(name))
      throw invalid(name, `${name} is null; send a time, or omit the field`);
  return fields;
}

function parseRange(name: 'accepted' | 'due', fields: TimeFields): TimeRange {
  const fromMs = parseTime(`${name}_from`, fields);
  const untilMs = parseTime(`${name}_until`, fields);
  if (fromMs !== undefined && untilMs !== undefined && fromMs >= untilMs)
    throw invalid(
      `${name}_until`,
      `${name}_until: the end of a range is excluded, so it must be later than the start`,
    );
  return { fromMs, untilMs };
}

function parseTime(field: TimeField, fields: TimeFields): number | undefined {
  if (fields[field] === undefined) return undefined;
  const parsed = parseInstant(String(fields[field]), { requireZone: true });
  if (parsed.kind === 'reject') throw invalid(field, `${field}: ${parsed.reason}`);
  if (parsed.ms <= TIME_MS_MAX) return parsed.ms;
  throw invalid(
    field,
    `${field}: ${parsed.ms} is after the year 9999; use milliseconds since 1970`,
  );
}

const cursorSchema = lazy(() =>
  z.object({
    digest: z.string(),
    positions: z.record(z.string(), z.string().regex(/^[0-9a-f]{1,44}$/)),
    beganMs: z.int().optional(),
  }),
);

function decodeCursor(text: string): z.output<ReturnType<typeof cursorSchema>> | undefined {
  try {
    return cursorSchema().parse(JSON.parse(Buffer.from(text, 'base64url').toString()));
  } catch {
    return undefined;
  }
}
