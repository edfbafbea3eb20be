/** Validates `traceparent` and `tracestate` (W3C Trace Context). Varve passes a trace on and never starts one. */

export interface TraceContext {
  readonly traceId: string;
  readonly traceparent: string;
}

/** Later versions may append fields. */
const TRACEPARENT = /^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}(-[!-~]*)?$/;
const TRACEPARENT_CHARS_MAX = 255;

/** Undefined for an absent or invalid value. */
export function parseTraceparent(value: unknown): TraceContext | undefined {
  if (typeof value !== 'string' || value.length > TRACEPARENT_CHARS_MAX) return undefined;
  const [traceparent, version, traceId, spanId, rest] = TRACEPARENT.exec(value) ?? [];
  if (traceparent === undefined || traceId === undefined || spanId === undefined) return undefined;
  if (version === 'ff' || (version === '00' && rest !== undefined)) return undefined;
  const isNamed = /[^0]/.test(traceId) && /[^0]/.test(spanId);
  return isNamed ? { traceId, traceparent } : undefined;
}

/** A value is printable ASCII without `,` and `=`. */
const STATE_ENTRY = /^[a-z0-9][a-z0-9_*/@-]{0,255}=[ -+\--<>-~]{1,256}$/;
const STATE_ENTRIES_MAX = 32;
/** The length that the standard asks every system to pass on. */
const TRACESTATE_CHARS_MAX = 512;

/** Undefined for an absent or invalid value. A long list loses its last entries, which are the oldest. */
export function parseTracestate(value: unknown): string | undefined {
  if (typeof value !== 'string') return undefined;
  const entries = value
    .split(',')
    .map((entry) => entry.trim())
    .filter((entry) => entry !== '');
  if (entries.length > STATE_ENTRIES_MAX || !entries.every((entry) => STATE_ENTRY.test(entry)))
    return undefined;
  while (entries.join(',').length > TRACESTATE_CHARS_MAX) entries.pop();
  return entries.join(',') || undefined;
}
