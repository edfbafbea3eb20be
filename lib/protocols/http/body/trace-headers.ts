/**
 * Stores the trace context of a publish in its messages (SPEC IN21). Tracing libraries add it without the publisher's
 * knowledge, so it runs after validation and never makes a publish fail.
 */
import { markedField, TRACE_HEADERS } from '../../../core/log/http-headers.ts';
import { REQUEST_BYTES_MAX } from '../../../core/log/limits.ts';
import { checkSizes } from '../../../core/log/message.ts';
import type { Batch } from '../../../ports/log-store.ts';
import { decodeBatch, encodeBatch, mentions } from '../../../services/shared/record-headers.ts';
import { scanFields } from '../../../wire/json-text.ts';
import { recordBytes, type WireRecord } from '../../../wire/record.ts';
import { parseTraceparent, parseTracestate } from '../../../wire/trace-context.ts';
import { ATTRIBUTE_PREFIX } from '../shared/event-data.ts';
import { bufferOf } from './json-body.ts';
import type { PublishContext } from './publish-builder.ts';

const [PARENT, STATE] = TRACE_HEADERS;

/** The header fields to add, `traceparent` first. Empty without a valid one. */
type TraceFields = readonly string[];

function traceFields(parent: unknown, state: unknown): TraceFields {
  const traceparent = parseTraceparent(parent)?.traceparent;
  if (traceparent === undefined) return [];
  const tracestate = parseTracestate(state);
  const fields = [markedField(PARENT, traceparent, false)];
  return tracestate === undefined ? fields : [...fields, markedField(STATE, tracestate, false)];
}

export function withTrace(
  batch: Batch,
  { headers, warnings }: PublishContext,
  areEvents: boolean,
): Batch {
  const ofRequest = traceFields(headers.get(PARENT), headers.get(STATE));
  if (ofRequest.length === 0 && !(areEvents && mentions(batch, ATTRIBUTE_PREFIX + PARENT)))
    return batch;

  let room = REQUEST_BYTES_MAX - batch.bytes;
  let untraced = 0;
  const records = decodeBatch(batch).map((record) => {
    const fields = fieldsFor(record, ofRequest);
    if (fields.length === 0) return record;
    const traced = withFields(record, fields, room) ?? withFields(record, fields.slice(0, 1), room);
    if (traced === undefined) untraced++;
    else room -= recordBytes(traced) - recordBytes(record);
    return traced ?? record;
  });
  if (untraced > 0) {
    warnings?.add(
      'trace_omitted',
      PARENT,
      `${PARENT} was not added to ${untraced} of the messages, because it would exceed a size limit; send smaller messages or batches`,
    );
  }
  return encodeBatch(records, batch.jsonChecked);
}

/** A message's own header wins, then its event's attribute, then the request's header. */
function fieldsFor({ headers }: WireRecord, ofRequest: TraceFields): TraceFields {
  if (headers === undefined) return ofRequest;
  const own = new Map(scanFields(headers, 0).map(({ name, value }) => [name.toLowerCase(), value]));
  if (own.has(PARENT)) return [];
  const [parent, state] = TRACE_HEADERS.map((name): unknown => {
    const value = own.get(ATTRIBUTE_PREFIX + name);
    return value && JSON.parse(bufferOf(headers).toString('utf8', value.start, value.end));
  });
  const ofEvent = traceFields(parent, state);
  const fields = ofEvent.length > 0 ? ofEvent : ofRequest;
  return own.has(STATE) ? fields.slice(0, 1) : fields;
}

/** Undefined if the message would exceed a limit, or grow by more than `room` bytes. */
function withFields(record: WireRecord, fields: TraceFields, room: number): WireRecord | undefined {
  const own = record.headers && bufferOf(record.headers).toString();
  const start = own === undefined ? '{' : `${own.slice(0, own.lastIndexOf('}'))},`;
  const headers = Buffer.from(`${start}${fields.join(',')}}`);
  const traced = { ...record, headers };
  const messageBytes = recordBytes(traced);
  const error = checkSizes({ messageBytes, headersBytes: headers.length });
  return error === undefined && messageBytes - recordBytes(record) <= room ? traced : undefined;
}
