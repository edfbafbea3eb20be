/**
 * Encodes a receive response (SPEC S2, S9). If a buffered response is too large, bodies fall back to base64,
 * because an escaped control character takes six bytes.
 */

import type { Received } from '../../../services/groups/receive/receive-request.ts';
import type { DeliveredMessages } from '../../../services/groups/receive/take-messages.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { ByteWriter } from '../read/byte-writer.ts';
import { writeChunkMessages } from '../read/message-json.ts';
import { serializeGap } from '../read/page-response.ts';

/** Suggested delay after an empty response without long polling. */
const POLL_AFTER_MS = 1_000;
/** Estimates, which spare most responses from growing their buffer. */
const [RESPONSE_FIELD_BYTES, MESSAGE_FIELD_BYTES] = [512, 112];

/** `location` is set for super streams; its fields are null without a claim or gap. */
export interface ReceivedResponse extends Omit<Received, 'committed'> {
  readonly committed: Received['committed'] | null;
  readonly location?: { readonly partition: number | null; readonly stream: string | null };
}

export interface ReceivedForm {
  readonly base64: boolean;
  readonly parsed: boolean;
  readonly waited: boolean;
  readonly isQueue?: boolean | undefined;
  /** Set if the gateway buffers responses. */
  readonly bytesMax: number | undefined;
}

export function receivedJson(
  received: ReceivedResponse,
  form: ReceivedForm,
): Uint8Array<ArrayBuffer> {
  const { bytesMax = Number.POSITIVE_INFINITY } = form;
  const bytes = render(received, form);
  if (bytes.length <= bytesMax || form.base64) return bytes;
  const smaller = render(received, { ...form, base64: true });
  if (smaller.length <= bytesMax) return smaller;
  throw batchTooLarge();
}

export function batchTooLarge(): LogError {
  return new LogError(
    'the keys and headers of this batch exceed the gateway response limit; lower max',
    { code: 'not_acceptable', sideEffects: 'possible', details: { field: 'max' } },
  );
}

function render(
  received: ReceivedResponse,
  { base64, parsed, waited, isQueue }: ReceivedForm,
): Uint8Array<ArrayBuffer> {
  const { delivered, location } = received;
  const writer = new ByteWriter(
    (delivered?.chunks ?? []).reduce(
      (sum, { bytes, count }) => sum + bytes + count * MESSAGE_FIELD_BYTES,
      RESPONSE_FIELD_BYTES,
    ),
  );
  writer.utf8(`${JSON.stringify(claimFields(received)).slice(0, -1)},"messages":[`);
  if (delivered !== undefined) writeBatch(writer, delivered, { base64, parsed, location, isQueue });
  writer.utf8(`],${JSON.stringify(progressFields(received, waited)).slice(1)}`);
  return writer.finish();
}

/** The fields before the messages. */
export function claimFields({ delivered, member, location }: ReceivedResponse): object {
  return {
    claim: delivered?.token ?? null,
    deadline: delivered?.claim.deadlineMs ?? null,
    member,
    ...location,
    source_id: delivered?.sourceId,
    ...(delivered?.ordering !== 'none' && { ordering: delivered?.ordering }),
    ...(delivered?.isSingleActive && { single_active: true }),
  };
}

/** The fields after the messages. */
export function progressFields(received: ReceivedResponse, waited: boolean): object {
  const { delivered, gap, clamped, committed, isCut, turnAfterMs } = received;
  const pollAfterMs = Math.min(turnAfterMs ?? POLL_AFTER_MS, POLL_AFTER_MS);
  return {
    ...(gap && { gap: serializeGap(gap) }),
    ...(clamped && { clamped }),
    committed,
    turn_after_ms: turnAfterMs,
    poll_after_ms: delivered === undefined && !waited && !isCut ? pollAfterMs : 0,
  };
}

export function writeBatch(
  writer: ByteWriter,
  { chunks, again }: Pick<DeliveredMessages, 'chunks' | 'again'>,
  {
    base64,
    parsed,
    location,
    isQueue,
    idFields,
  }: Pick<ReceivedForm, 'base64' | 'parsed' | 'isQueue'> & {
    readonly location?: ReceivedResponse['location'];
    /** The ids of a pushed message: JSON fields in ASCII, each followed by a comma. */
    readonly idFields?: (offset: number) => string;
  },
): void {
  const separate = () => writer.ascii(',');
  const where = location === undefined ? '' : `"partition":${location.partition},`;
  const extraFields = (offset: number) =>
    (idFields?.(offset) ?? '') +
    (isQueue ? `"redelivered":${again.has(offset)},` : where) +
    retryFields(again.get(offset));
  chunks.forEach((chunk, index) => {
    if (index > 0) separate();
    writeChunkMessages(writer, chunk, {
      form: { base64, parsed, oneLine: false },
      separate,
      extraFields,
    });
  });
}

/** JSON fields, each followed by a comma. */
function retryFields(
  past: { readonly attempt: number; readonly delays: number } | undefined,
): string {
  if (past === undefined) return '';
  const attempt = past.attempt > 1 ? `"attempt":${past.attempt},` : '';
  return past.delays > 0 ? `${attempt}"delays":${past.delays},` : attempt;
}
