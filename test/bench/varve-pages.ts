/**
 * Catch-up reads on two alternating sockets, which request the next page while the previous one is decoded. Every
 * message is decoded and its offset checked, in every format.
 */
import { blockChunks, parseBlock } from '../../lib/wire/block.ts';
import { BLOCKS_PARAMETER, decodeFrames, MESSAGES_TYPE } from '../../lib/wire/frame.ts';
import { decodeRecord } from '../../lib/wire/record.ts';
import { VarintReader } from '../../lib/wire/varint.ts';
import { encodeRequest, RawConnection } from '../support/http/raw-connection.ts';
import { LARGE_BYTES } from './messages.ts';

/** The number of 1 KiB messages that safely fit in the maximum page of 4 MiB. */
const PAGE = 4_000;
const BLOCKS = 'binary in stored blocks';

/** Each calls back with the offset of every message and the size of its body. */
export const checkingReaders: {
  readonly [form: string]: (page: Buffer, check: (offset: number, bytes: number) => void) => void;
} = {
  json: (page, check) => {
    const { messages } = JSON.parse(page.toString()) as { messages: { offset: number }[] };
    for (const { offset } of messages) check(offset, LARGE_BYTES);
  },
  ndjson: (page, check) => {
    for (let start = 0; start < page.length;) {
      const end = page.indexOf(0x0a, start);
      const { offset }: { offset: number } = JSON.parse(page.toString('utf8', start, end));
      check(offset, LARGE_BYTES);
      start = end + 1;
    }
  },
  binary: checkFrames,
  [BLOCKS]: checkFrames,
};

function checkFrames(page: Buffer, check: (offset: number, bytes: number) => void): void {
  for (const frame of decodeFrames(page, { allowsBlocks: true })) {
    const chunks = frame.isBlock
      ? blockChunks(parseBlock(frame.records))
      : [{ ...frame, base: frame.position?.base ?? 0 }];
    for (const { base, count, records } of chunks) {
      const reader = new VarintReader(records);
      for (let index = 0; index < count; index++) {
        check(base + index, decodeRecord(reader).body.length);
      }
    }
  }
}

export async function readAlternating(port: number, form: string, count: number): Promise<void> {
  const decode = checkingReaders[form];
  if (decode === undefined) throw new Error(`no reader of ${form}`);
  const connections = [await RawConnection.open(port), await RawConnection.open(port)];
  const as = form === BLOCKS ? 'binary' : form;
  const accept = form === BLOCKS ? { accept: `${MESSAGES_TYPE}; ${BLOCKS_PARAMETER}` } : {};
  const request = (from: number) => {
    const limit = Math.min(PAGE, count - from);
    const path = `/v1/streams/batches/messages?from=${from}&limit=${limit}&max_bytes=4194304&as=${as}`;
    return connections.reverse()[0]?.send(encodeRequest({ method: 'GET', path, ...accept }));
  };
  let expected = 0;
  for (let loading = request(0); loading !== undefined;) {
    const { head, body } = await loading;
    const next = Number(/varve-next: *([0-9]+)/i.exec(head)?.[1]);
    loading = next < count ? request(next) : undefined;
    decode(body, (offset, bytes) => {
      if (offset !== expected++) throw new Error(`offset ${offset} instead of ${expected - 1}`);
      if (bytes !== LARGE_BYTES) throw new Error(`a body of ${bytes} bytes at ${offset}`);
    });
    if (expected !== next) throw new Error(`a page ended at ${expected} instead of ${next}`);
  }
  for (const connection of connections) connection.close();
}
