/** Offset specifications, stored offsets and a stream's statistics (SPEC RS10, RS12). */
import { parseConsumerName } from '../../core/log/ids.ts';
import { type Position, resolvePosition } from '../../core/log/position.ts';
import { loadOffset } from '../../services/consumers/stored-offsets.ts';
import { locateStart } from '../../services/read/locate-start.ts';
import { loadStream } from '../../services/streams/load-stream.ts';
import type { FieldReader } from './codec/frames.ts';
import { CODE, clientError, StreamError } from './codec/protocol.ts';
import { authorizedStream, type ConnectionContext, type Request, validName } from './context.ts';

const OFFSET_TYPE = { none: 0, first: 1, last: 2, next: 3, offset: 4, timestamp: 5 };
/** A consumer's first write counts as this much unprocessed input, which limits a client that keeps using new names. */
const WRITE_BYTES = 32 * 1024;

export const LENIENT_START = { onGap: 'continue', onFuture: 'clamp' } as const;

/** Undefined for the type `none`. */
export function readPosition(fields: FieldReader): Position | undefined {
  const type = fields.uint(2);
  switch (type) {
    case OFFSET_TYPE.none:
      return undefined;
    case OFFSET_TYPE.first:
      return { kind: 'first' };
    case OFFSET_TYPE.last:
      return { kind: 'last' };
    case OFFSET_TYPE.next:
      return { kind: 'next' };
    case OFFSET_TYPE.offset:
      return { kind: 'offset', offset: safe(fields.uint(4) * 2 ** 32 + fields.uint(4)) };
    case OFFSET_TYPE.timestamp:
      return { kind: 'time', ms: safe(fields.int64()) };
    default:
      throw new StreamError('unknownFrame', `unknown offset type ${type}`);
  }
}

export function requirePosition(fields: FieldReader): Position {
  const position = readPosition(fields);
  if (position) return position;
  throw new StreamError('preconditionFailed', 'the offset type must be from 1 to 5');
}

function safe(value: number): number {
  return Math.min(Math.max(value, 0), Number.MAX_SAFE_INTEGER);
}

/** The protocol names the last processed message, and the store the next one. */
export function storeOffset(context: ConnectionContext, fields: FieldReader): void {
  const { offsets, login, transport } = context;
  const reference = fields.text();
  const text = fields.text();
  const next = safe(fields.int64() + 1);
  // There is no response, so a missing stream is logged like any other refusal.
  const report = (error: unknown) => {
    const refusal = clientError(error);
    const isMissing = refusal?.code === CODE.noStream;
    context.reportOnce(
      isMissing ? new StreamError('preconditionFailed', refusal.message) : error,
      'storeOffset',
    );
  };
  try {
    const stream = authorizedStream(login.principal, 'read', text);
    const name = validName('consumer', parseConsumerName(reference));
    const written = offsets.set({ stream, name, next, writer: context, report });
    if (written === undefined) return;
    transport.addBacklog(WRITE_BYTES);
    void written.then(() => transport.addBacklog(-WRITE_BYTES));
  } catch (error) {
    report(error);
  }
}

export async function queryOffset(
  { components, offsets, login }: ConnectionContext,
  { fields, reply }: Request,
): Promise<void> {
  const parsed = parseConsumerName(fields.text());
  const stream = authorizedStream(login.principal, 'read', fields.text());
  const name = parsed.kind === 'ok' ? parsed.name : undefined;
  await offsets.flush((pending) => pending.stream === stream && pending.name === name);
  const state = await loadStream(components, stream);
  const stored = name && (await loadOffset(components, state, name));
  if (!stored || stored.next === 0) throw new StreamError('noOffset', 'no offset is stored');
  reply((response) => response.int64(stored.next - 1));
}

export async function resolveOffsetSpec(
  { components, login }: ConnectionContext,
  { fields, reply }: Request,
): Promise<void> {
  const stream = authorizedStream(login.principal, 'read', fields.text());
  const position = requirePosition(fields);
  const state = await loadStream(components, stream);
  const { offset } = await locateStart(components, state, { position, ...LENIENT_START });
  reply((response) => response.uint(2, OFFSET_TYPE.offset).int64(offset));
}

export async function streamStats(
  { components, login }: ConnectionContext,
  { fields, reply }: Request,
): Promise<void> {
  const state = await loadStream(
    components,
    authorizedStream(login.principal, 'read', fields.text()),
  );
  const lastChunk = resolvePosition({ kind: 'last' }, state).offset;
  const stats = Object.entries({
    first_chunk_id: state.first,
    last_chunk_id: lastChunk,
    committed_chunk_id: lastChunk,
    committed_offset: state.next - 1,
  });
  const isEmpty = state.first === state.next;
  reply((response) =>
    response.list(stats, ([name, value]) => response.text(name).int64(isEmpty ? -1 : value)),
  );
}
