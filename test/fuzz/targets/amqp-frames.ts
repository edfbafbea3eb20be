/** Damaged AMQP input decodes or throws an AmqpError, however it is split. Valid content survives storage byte for byte. */
import assert from 'node:assert/strict';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { AmqpError } from '../../../lib/protocols/amqp/codec/amqp-error.ts';
import { decodeTable, encodeTable } from '../../../lib/protocols/amqp/codec/field-table.ts';
import {
  decodeContentHeader,
  decodeProperties,
  FRAME,
  FrameReader,
  FrameWriter,
} from '../../../lib/protocols/amqp/codec/frames.ts';
import { decodeMethod } from '../../../lib/protocols/amqp/codec/methods.ts';
import { toMetadata, toOutgoing } from '../../../lib/protocols/amqp/message-mapping.ts';
import { Writer } from '../../../lib/protocols/sockets/writer.ts';
import { BatchBuilder } from '../../../lib/services/publish/batch-builder.ts';
import { decodeRecord } from '../../../lib/wire/record.ts';
import { VarintReader } from '../../../lib/wire/varint.ts';
import { encodeProperties } from '../../support/amqp-properties.ts';
import { attempt } from '../attempt.ts';
import { mutateBytes } from '../mutate-bytes.ts';
import { plainTarget } from '../run-rounds.ts';

const PUBLICATION = { principal: ANYONE, nowMs: 0 };

const SIZES = {
  b: 1,
  B: 1,
  s: 2,
  U: 2,
  u: 2,
  I: 4,
  i: 4,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  D: 5,
  V: 0,
};
const TYPES = [...Object.keys(SIZES), ...'tSxAF'];

export const amqpFrames = plainTarget('amqp-frames', 2_000, (chance) => {
  const table = randomTable(chance, 0);
  const content = { properties: randomProperties(chance, table), body: chance.bytes(20) };
  const builder = new BatchBuilder();
  builder.add(
    { ...toMetadata(decodeProperties(content.properties), PUBLICATION), body: content.body },
    'message',
  );
  const record = decodeRecord(new VarintReader(builder.finish().batch.records));
  assert.deepEqual(toOutgoing(record).properties, content.properties);

  // HTTP publishers can store hints that do not fit.
  const { json, types } = decodeTable(table);
  const hints = Object.keys(types).map((pointer) => [
    pointer,
    chance.pick(TYPES) + chance.pick(['', ':base64']),
  ]);
  JSON.parse(decodeTable(encodeTable(Buffer.from(json), Object.fromEntries(hints))).json);

  const frames = new FrameWriter()
    .method(1, { name: 'queue.declare', queue: chance.text(5), durable: true, arguments: table })
    .method(1, { name: 'basic.publish' }, content)
    .take();
  const damaged = Buffer.from(mutateBytes(chance, Uint8Array.from(frames)));
  assert.deepEqual(decodeAll(damaged, 1 + chance.below(30)), decodeAll(damaged, damaged.length));
});

function decodeAll(source, step) {
  const reader = new FrameReader();
  const seen = [];
  const { error } = attempt(AmqpError, () => {
    for (let start = 0; start < source.length; start += step) {
      reader.read(source.subarray(start, start + step), ({ type, payload }) => {
        if (type === FRAME.header)
          seen.push(
            toMetadata(decodeProperties(decodeContentHeader(payload).properties), PUBLICATION)
              .properties,
          );
        else seen.push(type === FRAME.method ? decodeMethod(payload) : payload);
      });
    }
  });
  return { seen, error: error?.message };
}

const exactBytes = (chance, length) =>
  Buffer.from(
    Array.from({ length }, () => chance.pick([0, 0, 0x7f, 0x80, 0xff, chance.below(256)])),
  );
const randomString = (chance) =>
  Buffer.from(chance.oneIn(4) ? chance.bytes(6) : chance.text(6, ['a/b', '\ufeff']));

function randomProperties(chance, headers) {
  const all = {
    headers,
    delivery_mode: chance.below(256),
    priority: chance.below(256),
    timestamp: exactBytes(chance, 8),
    expiration: '007',
  };
  for (const name of ['content_type', 'correlation_id', 'message_id', 'cluster_id'])
    all[name] = randomString(chance);
  return encodeProperties(Object.fromEntries(Object.entries(all).filter(() => !chance.oneIn(4))));
}

function randomTable(chance, depth) {
  const writer = new Writer();
  for (const name of new Set(
    chance.some(5, () => chance.text(2, ['/', '~', '0', '1', '__proto__']).toWellFormed()),
  ))
    writer.prefixed(1, name).bytes(randomField(chance, depth));
  return writer.take();
}

function randomField(chance, depth) {
  const type = depth > 3 ? 'V' : chance.pick(TYPES);
  const writer = new Writer().bytes(Buffer.from(type));
  if (type in SIZES) writer.bytes(exactBytes(chance, SIZES[type]));
  else if (type === 't') writer.uint(1, chance.below(2));
  else if (type === 'F') writer.prefixed(4, randomTable(chance, depth + 1));
  else if (type === 'A')
    writer.prefixed(4, Buffer.concat(chance.some(3, () => randomField(chance, depth + 1))));
  else writer.prefixed(4, randomString(chance));
  return writer.take();
}
