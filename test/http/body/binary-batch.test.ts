import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { parseBinaryBatch } from '../../../lib/protocols/http/body/binary-batch.ts';
import { BatchBuilder } from '../../../lib/services/publish/batch-builder.ts';
import { LogError } from '../../../lib/services/shared/log-error.ts';
import { encodeFrameHeader } from '../../../lib/wire/frame.ts';
import { encodeRecords, type WireRecord } from '../../../lib/wire/record.ts';

const text = (bytes: Uint8Array | undefined) =>
  bytes === undefined ? undefined : Buffer.from(bytes).toString('utf8');

const keyBytes = fc.string({ unit: 'grapheme', maxLength: 20 }).map((key) => Buffer.from(key));
const plainRecord: fc.Arbitrary<WireRecord> = fc.record(
  {
    body: fc.uint8Array({ maxLength: 300 }),
    contentType: fc.constantFrom(
      'application/json',
      'text/plain; charset=utf-8',
      'application/octet-stream',
    ),
    key: keyBytes,
    routingKey: keyBytes,
  },
  { requiredKeys: ['body', 'contentType'] },
);

function frame(records: readonly WireRecord[], count = records.length): Uint8Array {
  const encoded = encodeRecords(records);
  return new Uint8Array(Buffer.concat([encodeFrameHeader({ count, records: encoded }), encoded]));
}

function built(records: readonly WireRecord[]) {
  const builder = new BatchBuilder();
  for (const { body, contentType, key, routingKey } of records) {
    const [keyText, routingText] = [text(key), text(routingKey)];
    builder.add(
      {
        body,
        contentType,
        isJson: false,
        ...(keyText !== undefined && { key: keyText }),
        ...(routingText !== undefined && { routingKey: routingText }),
      },
      'a message',
    );
  }
  return builder.finish();
}

describe('P10: plain messages of a binary batch', () => {
  test('are encoded exactly as the batch builder would encode them', async () => {
    await fc.assert(
      fc.property(fc.array(plainRecord, { minLength: 1, maxLength: 20 }), (records) => {
        expect(parseBinaryBatch(frame(records)).built).toEqual(built(records));
      }),
    );
  });

  test.each([
    ['{"priority":1}', '{"priority":1}'],
    ['{ "priority": 1 }', '{"priority":1}'],
    ['{"priority":1,"type":null}', '{"priority":1}'],
    ['{"priority":2,"priority":1}', '{"priority":1}'],
    ['{"expiration":5}', '{"expiration":"5"}'],
    ['{}', undefined],
  ])('store the properties %s as %s', (sent, stored) => {
    const records = (last) =>
      ['{"priority":3}', '{"priority":3}', last].map((properties) => ({
        body: Buffer.from('a'),
        contentType: 'application/octet-stream',
        ...(properties && { properties: Buffer.from(properties) }),
      }));
    const { batch } = parseBinaryBatch(frame(records(sent))).built;

    expect(text(batch.records)).toBe(text(encodeRecords(records(stored))));
    expect(batch.bytes).toBe(3 + 28 + (stored?.length ?? 0));
  });

  test('name the message whose properties are invalid, after many that are valid', () => {
    const records = Array.from({ length: 20 }, (_, n) => ({
      body: Buffer.from('a'),
      contentType: 'application/octet-stream',
      properties: Buffer.from(n === 19 ? '{"priority":-1}' : `{"priority":${n}}`),
    }));

    expect(() => parseBinaryBatch(frame(records))).toThrow(/messages\[19\].*priority must be/);
  });

  test.each([
    [
      'a key with invalid UTF-8',
      frame([{ body: Buffer.of(1), contentType: 'application/json', key: Buffer.of(0xff) }]),
      'messages[0].key',
    ],
    [
      'fewer records than announced',
      frame([{ body: Buffer.of(1), contentType: 'application/json' }], 2),
      undefined,
    ],
    [
      'more records than announced',
      frame(
        [
          { body: Buffer.of(1), contentType: 'application/json' },
          { body: Buffer.of(2), contentType: 'application/json' },
        ],
        1,
      ),
      undefined,
    ],
    ['no record', frame([]), 'messages'],
    [
      'an oversized message',
      frame([{ body: Buffer.alloc(1024 * 1024 + 1), contentType: 'application/octet-stream' }]),
      'messages[0]',
    ],
  ])('are rejected with %s', (_what, source, field) => {
    let thrown: unknown;
    try {
      parseBinaryBatch(source);
    } catch (error) {
      thrown = error;
    }
    expect(thrown).toBeInstanceOf(LogError);
    expect(thrown).toMatchObject({ details: field === undefined ? {} : { field } });
  });
});
