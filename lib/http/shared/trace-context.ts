/** Parses `traceparent` (W3C Trace Context). The service never starts a trace. */

export interface TraceContext {
  readonly traceId: string;
  readonly traceparent: string;
}

/** Later versions may append fields. */
const TRACEPARENT = /^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-[0-9a-f]{2}(-[!-~]*)?$/;
const TRACEPARENT_CHARS_MAX = 255;

/** An invalid header is ignored. */
export function parseTraceparent(header: string | null): TraceContext | undefined {
  if (header === null || header.length > TRACEPARENT_CHARS_MAX) return undefined;
  const [traceparent, version, traceId, spanId, rest] = TRACEPARENT.exec(header) ?? [];
  if (traceparent === undefined || traceId === undefined || spanId === undefined) return undefined;
  if (version === 'ff' || (version === '00' && rest !== undefined)) return undefined;
  const isNamed = /[^0]/.test(traceId) && /[^0]/.test(spanId);
  return isNamed ? { traceId, traceparent } : undefined;
}
