/** The stream protocol's frames, batches and messages decode or get a code, and what is stored obeys the log's rules. */
import assert from 'node:assert/strict';
import { Writer } from '../../../lib/protocols/sockets/writer.ts';
import { messagesOf, readEntry } from '../../../lib/protocols/stream/codec/entries.ts';
import {
  encodeFrame,
  FieldReader,
  FrameSplitter,
} from '../../../lib/protocols/stream/codec/frames.ts';
import { StreamError } from '../../../lib/protocols/stream/codec/protocol.ts';
import { layoutOf, toRecord } from '../../../lib/protocols/stream/incoming-message.ts';
import { writeMessage } from '../../../lib/protocols/stream/outgoing-message.ts';
import { BatchBuilder } from '../../../lib/services/publish/batch-builder.ts';
import { parsePart, withHeaders } from '../../../lib/services/shared/record-headers.ts';
import { encodeRecords } from '../../../lib/wire/record.ts';
import * as amqp from '../../stream/sections.ts';
import { attempt } from '../attempt.ts';
import { mutateBytes } from '../mutate-bytes.ts';
import { plainTarget } from '../run-rounds.ts';

const mutated = (chance, bytes) => Buffer.from(mutateBytes(chance, Uint8Array.from(bytes)));

/** Each holds one message of 16 bytes, with copies of earlier output. */
const MATCHES = [
  { codec: 2, data: amqp.snappyFrame(amqp.hex('14 14 000000106162 05 02 0e 0100 13 05000000')) },
  { codec: 3, data: amqp.lz4Frame(amqp.hex('69 000000106162 0200 10 63')) },
].map((entry) => ({ ...entry, count: 1, size: 20 }));

export const streamFrames = plainTarget('stream-frames', 1_000, (chance) => {
  const entries = chance.some(4, () =>
    chance.oneIn(2)
      ? chance.pick(MATCHES)
      : amqp.subEntry(
          chance.below(5),
          chance.some(3, () => chance.bytes(20)),
        ),
  );
  const frames = entries.map(({ codec, count, size, data }) =>
    encodeFrame(2, (fields) => {
      fields
        .int64(chance.integer())
        .text(chance.text(3))
        .uint(1, 0x80 | (codec << 4));
      fields.uint(2, count).uint(4, size).prefixed(4, data);
    }),
  );
  const valid = Buffer.concat(frames);
  const step = 1 + chance.below(30);
  assert.deepEqual(
    decodeAll(valid, step).map(({ length }) => length),
    entries.map(({ count }) => count),
  );
  const damaged = mutated(chance, valid);
  assert.deepEqual(decodeAll(damaged, step), decodeAll(damaged, damaged.length));
  for (const { size, data, ...entry } of entries)
    attempt(StreamError, () =>
      messagesOf({ ...entry, plainBytes: size, data: mutated(chance, data) }),
    );
});

function decodeAll(source, step) {
  const splitter = new FrameSplitter(1_000);
  const seen = [];
  const take = (frame) => {
    const entry = readEntry(new FieldReader(frame.subarray(4)), 2);
    const messages = messagesOf(entry);
    assert.ok(Buffer.concat(messages).length <= entry.plainBytes);
    seen.push(messages);
    return false;
  };
  const { error } = attempt(StreamError, () => {
    for (let at = 0; at < source.length; at += step)
      for (let rest = source.subarray(at, at + step); rest.length > 0;)
        rest = splitter.read(rest, take);
  });
  return error ? [...seen, error.message] : seen;
}

const NAMES = [
  'CC',
  'x-death',
  'x-first-death-',
  'x-stream-filter-value',
  'x-varve-key',
  'x-basic-type',
  '__proto__',
  '/',
  '"',
];

function randomValue(chance) {
  const kind = chance.below(4);
  if (kind === 0) return chance.pick([amqp.string, amqp.symbol])(chance.text(3, ['a/b', '\t']));
  if (kind === 1) return chance.pick([amqp.binary(chance.bytes(4)), amqp.list(amqp.NULL)]);
  const width = chance.below(6);
  const bytes = Array.from({ length: [0, 1, 2, 4, 8, 16][width] }, () =>
    chance.pick([0, 0, 1, 0x7f, 0xff]),
  );
  return Buffer.of(0x40 + 16 * width + chance.pick([0, 1, 2, 3, 4, 6, 8]), ...bytes);
}

export const streamMessages = plainTarget('stream-messages', 2_000, (chance) => {
  const values = (max) => chance.some(max, () => randomValue(chance));
  const fields = () => Object.fromEntries(values(5).map((value) => [chance.text(2, NAMES), value]));
  const valid = amqp.message(
    ...[
      amqp.header(...values(4)),
      amqp.annotations(fields()),
      amqp.properties(...values(13)),
      amqp.application(fields()),
      amqp.data(chance.bytes(300)),
      amqp.section(0x76 + chance.below(3), randomValue(chance)),
    ].filter(() => chance.oneIn(2)),
  );
  assert.ok(layoutOf(valid));
  for (const message of [valid, mutated(chance, valid)]) {
    const record = toRecord(message, chance.oneIn(3) ? chance.text(3).toWellFormed() : '');
    assert.deepEqual(delivered(record), message);
    assert.deepEqual(rebuilt(record), encodeRecords([record]));
    assert.ok(layoutOf(delivered(withHeaders(record, { edited: true }))));
  }
});

function delivered(record) {
  const target = new Writer();
  writeMessage(target, record);
  return target.take();
}

/** The gateway writes JSON itself, so the rules of an HTTP publish must accept the record and leave it unchanged. */
function rebuilt({ body, contentType, key, headers, properties }) {
  const builder = new BatchBuilder();
  const parts = {
    ...(key && { key: String(key) }),
    ...(headers && { headers: { text: headers, parsed: parsePart(headers) } }),
    ...(properties && { properties: parsePart(properties) }),
  };
  builder.add({ body, contentType, isJson: false, ...parts }, 'message');
  return builder.finish().batch.records;
}
