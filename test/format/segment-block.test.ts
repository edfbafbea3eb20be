import { readFileSync } from 'node:fs';
import { crc32, zstdCompressSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { CorruptChunk } from '../../lib/stores/format/corrupt-chunk.ts';
import { BlockBuilder } from '../../lib/stores/format/segments/block-builder.ts';
import {
  decodeBlockAt,
  decodeSegmentBlock,
  type SegmentChunk,
} from '../../lib/stores/format/segments/segment-block.ts';
import {
  encodeSegmentIndex,
  type SegmentBlock,
} from '../../lib/stores/format/segments/segment-index.ts';
import { varintBytes, writeVarint } from '../../lib/wire/varint.ts';
import { batchOf } from '../support/batches.ts';
import { atOffsets, contentOf, readSegment, readSegmentIndex } from '../support/segment-objects.ts';

const NOW_MS = 1_795_946_400_000;
const TEXT = 'text/plain; charset=utf-8';
const bytes = (text: string) => new Uint8Array(Buffer.from(text));

/** Reads a golden file, which is hex with comments. */
function golden(name: string): Uint8Array {
  const text = readFileSync(new URL(`../golden/${name}`, import.meta.url), 'utf8');
  return new Uint8Array(Buffer.from(text.replace(/#.*/g, '').replace(/\s/g, ''), 'hex'));
}

function blockOf(base: number, chunks: readonly SegmentChunk[]) {
  const builder = new BlockBuilder(base);
  for (const chunk of chunks) builder.add(chunk);
  const { encoded, block } = builder.close();
  return { encoded, block: { ...block, start: 3 } };
}

const PLAIN: readonly SegmentChunk[] = [
  { ...batchOf('a', 'b'), timeMs: NOW_MS },
  { ...batchOf('c'), jsonChecked: true, timeMs: NOW_MS + 7 },
];
const LARGE: readonly SegmentChunk[] = [{ ...batchOf('earthquake '.repeat(200)), timeMs: NOW_MS }];
const SAMPLES = [
  ['without compression', blockOf(300, PLAIN)],
  ['compressed', blockOf(300, LARGE)],
] as const;

describe('a segment object', () => {
  const filtered = '{"x-stream-filter-value":"north,south"}';
  const placed = '{"x-geo-lat":48.5,"x-geo-lon":"-2.25","x-stream-filter-value":"west"}';
  const one = {
    ...contentOf([
      { body: bytes('[1]'), contentType: 'application/json', key: bytes('k') },
      { body: bytes('x'), contentType: TEXT, headers: bytes(filtered) },
    ]),
    jsonChecked: true,
    timeMs: NOW_MS,
  };
  const two = {
    ...contentOf([{ body: bytes('y'), contentType: TEXT, headers: bytes(placed) }]),
    timeMs: NOW_MS + 7,
  };

  test('matches the version 1 golden file', () => {
    const builder = new BlockBuilder(300);
    builder.add(one);
    const first = builder.close();
    builder.add(two);
    const second = builder.close();
    // The golden object has no summary flag 8; the example in FORMAT.md has.
    const blocks = [
      { ...first.block, start: 3 },
      { ...second.block, start: 3 + first.encoded.length },
    ].map(({ summary: { isPublic: _, ...summary }, ...block }) => ({ ...block, summary }));
    const ending = encodeSegmentIndex({ first: 300, end: 303, blocks });
    const object = golden('segment-v1-headers.hex');

    expect(Uint8Array.of(0x56, 0x53, 1, ...first.encoded, ...second.encoded, ...ending)).toEqual(
      object,
    );
    expect(readSegmentIndex(object)).toEqual({ first: 300, end: 303, blocks });
    expect(readSegment(object)).toEqual(atOffsets(300, [one, two]));
  });

  test('decodes the version 1 golden file without header summaries', () => {
    const object = golden('segment-v1.hex');

    expect(readSegment(object)).toEqual(atOffsets(300, [one, two]));
    const { blocks } = readSegmentIndex(object);
    expect(blocks.map(({ summary }) => summary.headers)).toEqual([undefined, undefined]);
  });

  test('decodes the compressed version 1 golden file, whatever zstd writes today', () => {
    const text = { body: bytes('earthquake '.repeat(10)), contentType: TEXT };
    const content = contentOf(Array.from({ length: 20 }, () => text));
    const chunks = [
      { ...content, timeMs: NOW_MS },
      { ...content, timeMs: NOW_MS + 1 },
    ];

    expect(readSegment(golden('segment-v1-zstd.hex'))).toEqual(atOffsets(7, chunks));
  });
});

describe('a block', () => {
  test.each(SAMPLES)('is rejected in the place of another offset, stored %s', (_how, sample) => {
    const { encoded, block } = sample;

    expect(decodeBlockAt(encoded, block.base)[0]?.base).toBe(block.base);
    expect(() => decodeBlockAt(encoded, block.base + 1)).toThrow(CorruptChunk);
  });

  test.each(SAMPLES)('is rejected with any one byte changed, stored %s', (_how, sample) => {
    const { encoded, block } = sample;
    for (let position = 0; position < encoded.length; position++) {
      for (let change = 1; change <= 0xff; change += 6) {
        const damaged = encoded.with(position, (encoded[position] ?? 0) ^ change);
        const decode = () => decodeSegmentBlock(damaged, block, 'segment 9');
        expect(decode, `byte ${position} ^ ${change}`).toThrow(CorruptChunk);
      }
    }
  });

  test.each(SAMPLES)(
    'is rejected when truncated anywhere, stored %s',
    (_how, { encoded, block }) => {
      for (let length = 0; length < encoded.length; length++) {
        const cut = encoded.subarray(0, length);
        expect(() => decodeSegmentBlock(cut, block, 'segment 9')).toThrow(CorruptChunk);
      }
    },
  );

  test.each(SAMPLES)('is rejected with a trailing byte, stored %s', (_how, { encoded, block }) => {
    const longer = Uint8Array.of(...encoded, 0);

    expect(() => decodeSegmentBlock(longer, block, 'segment 9')).toThrow(CorruptChunk);
  });

  test('that is corrupt is identified by its object and offset', () => {
    const { block } = SAMPLES[0][1];

    expect(() => decodeSegmentBlock(new Uint8Array(9), block, 'segment 9')).toThrow(
      'segment 9, block at offset 300: ',
    );
  });

  test.each([
    ['base', { base: 299 }],
    ['end', { end: 304 }],
    ['first time', { firstTimeMs: NOW_MS - 1 }],
    ['last time', { lastTimeMs: NOW_MS + 8 }],
    ['logical bytes', { bytes: 4 }],
  ])(
    'is rejected when it does not match its index entry: %s',
    (_what, change: Partial<SegmentBlock>) => {
      const { encoded, block } = SAMPLES[0][1];
      const other = { ...block, ...change };

      expect(() => decodeSegmentBlock(encoded, other, 'segment 9')).toThrow(
        'does not match its index entry',
      );
    },
  );

  test('is decoded without copying when uncompressed', () => {
    const { encoded, block } = SAMPLES[0][1];

    const [first] = decodeSegmentBlock(encoded, block, 'segment 9');
    expect(first?.records.buffer).toBe(encoded.buffer);
  });
});

describe('a block with a valid checksum', () => {
  const { block } = blockOf(300, PLAIN);
  const records = Buffer.concat(PLAIN.map((chunk) => chunk.records));
  const table = varints(2 * 2, NOW_MS, 6, 2, 2 * 1 + 1, 7, 3, 1);
  const decode = (encoded: Uint8Array) => decodeSegmentBlock(encoded, block, 'a forged block');

  /** {@link PLAIN} as another program might write it. */
  function forged({
    flags = 0,
    chunks = 2,
    recordBytes = records.length,
    tableBytes = table.length,
    payload = new Uint8Array(Buffer.concat([records, table])),
  }): Uint8Array {
    const numbers = varints(300, chunks, recordBytes, tableBytes, payload.length);
    const header = Uint8Array.of(flags, ...numbers);
    const crc = Buffer.alloc(4);
    crc.writeUInt32LE(crc32(payload, crc32(header)));
    return Uint8Array.of(...header, ...crc, ...payload);
  }

  test('is accepted from another writer', () => {
    expect(decode(forged({}))).toEqual(atOffsets(300, PLAIN));
  });

  const withTable = (...numbers: readonly number[]) => {
    const other = varints(...numbers);
    const payload = new Uint8Array(Buffer.concat([records, other]));
    return { payload, tableBytes: other.length };
  };

  test.each([
    ['unknown flags', { flags: 2 }],
    ['no chunks', { chunks: 0 }],
    ['a chunk count that is too small', { chunks: 1 }],
    ['a chunk count that is too large', { chunks: 3 }],
    ['a huge chunk count', { chunks: Number.MAX_SAFE_INTEGER }],
    ['a record size that is too large', { recordBytes: records.length + 1 }],
    ['a record size that is too small', { recordBytes: records.length - 1 }],
    ['a longer table', { tableBytes: table.length + 1 }],
    ['sizes that are correct only in sum', { recordBytes: records.length + 1, tableBytes: 9 }],
    ['a chunk that ends past the records', withTable(4, NOW_MS, 6, 2, 3, 7, 4, 1)],
    ['a chunk that ends within the records', withTable(4, NOW_MS, 6, 2, 3, 7, 2, 1)],
    [
      'a chunk without messages',
      { ...withTable(4, NOW_MS, 6, 2, 3, 7, 3, 1, 1, 0, 0, 0), chunks: 3 },
    ],
    ['extra table entries', withTable(4, NOW_MS, 6, 2, 3, 7, 3, 1, 0)],
    ['bytes after the table', { payload: new Uint8Array(Buffer.concat([records, table, table])) }],
    ['a wrong message count', withTable(6, NOW_MS, 6, 2, 3, 7, 3, 1)],
    ['invalid compressed data', { flags: 1 }],
  ])('is rejected with %s', (_what, change) => {
    expect(() => decode(forged(change))).toThrow(CorruptChunk);
  });

  test('is rejected when it decompresses beyond its declared size', () => {
    const payload = new Uint8Array(zstdCompressSync(new Uint8Array(1_000_000)));

    expect(() => decode(forged({ flags: 1, payload }))).toThrow(/larger than \d+ bytes/);
  });

  test('allocates no memory for a forged size', () => {
    const payload = new Uint8Array(zstdCompressSync(new Uint8Array(100)));
    const before = process.memoryUsage().arrayBuffers;

    expect(() => decode(forged({ flags: 1, payload, recordBytes: 2 ** 30 }))).toThrow(CorruptChunk);
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(64 * 1024 * 1024);
  });
});

function varints(...numbers: readonly number[]): Uint8Array {
  const target = new Uint8Array(numbers.reduce((sum, n) => sum + varintBytes(n), 0));
  numbers.reduce((position, n) => writeVarint(target, n, position), 0);
  return target;
}
