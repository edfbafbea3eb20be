/** The entries of a Publish frame, and the messages of a sub-entry batch (SPEC RS9). */
import { MESSAGES_PER_REQUEST_MAX, REQUEST_BYTES_MAX } from '../../../core/log/limits.ts';
import { decompress } from './decompress.ts';
import { FieldReader } from './frames.ts';
import { StreamError } from './protocol.ts';

const SUB_ENTRY = 0x80;

/** A publishing id has 64 bits, which a number cannot hold. */
export interface PublishingId {
  readonly idHigh: number;
  readonly idLow: number;
}

export interface Entry extends PublishingId {
  /** Empty if there is none. */
  readonly filterValue: string;
  /** Undefined for a single message. */
  readonly codec: number | undefined;
  readonly count: number;
  /** The size after decompression, as the client declares it. */
  readonly plainBytes: number;
  readonly data: Buffer;
}

export function readEntry(fields: FieldReader, version: number): Entry {
  const idHigh = fields.uint(4);
  const idLow = fields.uint(4);
  const filterValue = version === 1 ? '' : fields.sized(2).toString();
  if ((fields.peek() & SUB_ENTRY) === 0) {
    const plainBytes = fields.uint(4);
    const data = fields.bytes(plainBytes);
    return { idHigh, idLow, filterValue, codec: undefined, count: 1, plainBytes, data };
  }
  const codec = (fields.uint(1) >> 4) & 7;
  const count = fields.uint(2);
  const plainBytes = fields.uint(4);
  const data = fields.bytes(fields.uint(4));
  return { idHigh, idLow, filterValue, codec, count, plainBytes, data };
}

export function messagesOf(entry: Entry): Buffer[] {
  const { codec, count, plainBytes, data } = entry;
  if (codec === undefined) return [data];
  if (plainBytes > REQUEST_BYTES_MAX || count > MESSAGES_PER_REQUEST_MAX)
    throw new StreamError(
      'preconditionFailed',
      `a sub-entry batch can have at most ${MESSAGES_PER_REQUEST_MAX} messages and ${REQUEST_BYTES_MAX} bytes before compression; lower the sub-entry size`,
    );
  const messages = split(entry, codec);
  if (messages) return messages;
  throw new StreamError(
    'preconditionFailed',
    `a sub-entry batch does not match its compression (${codec}), size or message count`,
  );
}

function split({ count, plainBytes, data }: Entry, codec: number): Buffer[] | undefined {
  try {
    const fields = new FieldReader(decompress(codec, data, plainBytes));
    const messages = Array.from({ length: count }, () => fields.bytes(fields.uint(4)));
    return fields.remaining === 0 ? messages : undefined;
  } catch {
    return undefined;
  }
}
