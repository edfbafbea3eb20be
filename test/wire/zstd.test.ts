import { zstdCompressSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { decompress, takeOutput } from '../../lib/wire/zstd.ts';

test('a codec no longer references the output that was taken from it', () => {
  const plain = new Uint8Array(200_000).fill(7);
  const result = zstdCompressSync(plain, { info: true, chunkSize: 100_000 });
  const holdsOutput = () =>
    Object.values(result.engine).some((field) => field?.buffer === result.buffer.buffer);
  expect(holdsOutput()).toBe(true);
  const compressed = takeOutput(result);

  expect(holdsOutput()).toBe(false);
  expect(Buffer.from(decompress(compressed, plain.length)).equals(plain)).toBe(true);
});
