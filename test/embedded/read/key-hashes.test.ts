/** A read by key decodes an unpacked message of another key only once. */
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import type { MessageFilter } from '../../../lib/core/filter/filter.ts';
import type { Batch, StoredChunk } from '../../../lib/ports/log-store.ts';
import { hashKey, KeyHashes } from '../../../lib/stores/embedded/read/key-hashes.ts';
import { at, batchWith } from '../../support/batches.ts';
import { runs } from '../../support/property-runs.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { openPackedStore, S, S_ID } from '../segments/packed-store.ts';

type PackedStore = ReturnType<typeof openPackedStore>;

interface ScanOptions {
  readonly from?: number;
  readonly bytesMax?: number;
}

const byKey = (key: string): MessageFilter => ({
  match: 'all',
  parts: [],
  matchUnfiltered: false,
  key,
});

const batchOfKeys = (keys: readonly string[]): Batch =>
  batchWith(...keys.map((key) => ['body', undefined, key] as const));

/** One commit, in which each list of keys is a chunk. */
function publish({ writer, reader }: PackedStore, ...chunks: readonly (readonly string[])[]): void {
  writer.commit(chunks.map((keys) => ({ stream: S, batch: batchOfKeys(keys), timeMs: 0 })));
  reader.clearCaches();
}

/** Thirty single publishes, of the keys `k0` to `k9` in turn. */
function openSingles(): PackedStore {
  const folder = temporaryFolder();
  const store = openPackedStore(folder.path);
  onTestFinished(() => {
    store.close();
    folder[Symbol.dispose]();
  });
  store.create({});
  for (let n = 0; n < 30; n++) publish(store, [`k${n % 10}`]);
  return store;
}

/** The offsets of the messages that the store decoded. */
function scan({ reader }: PackedStore, key: string, options: ScanOptions = {}): number[] {
  const { bytesMax = Number.MAX_SAFE_INTEGER } = options;
  const end = reader.tail(S)?.next ?? at(0);
  const decoded: number[] = [];
  for (let from = at(options.from ?? 0); from < end;) {
    const scanned = reader.scan({ streamId: S_ID, from, end, bytesMax }, byKey(key));
    if (scanned.end <= from) throw new Error(`nothing was scanned from ${from}`);
    for (const { base, count } of scanned.chunks)
      decoded.push(...Array.from({ length: count }, (_, index) => base + index));
    from = scanned.end;
  }
  return decoded;
}

test('FL4: after one read by key, reads of any key decode only their own and new publishes', () => {
  const store = openSingles();

  expect(scan(store, 'k0')).toHaveLength(30);
  expect(scan(store, 'k3')).toEqual([3, 13, 23]);
  expect(scan(store, 'absent')).toEqual([]);
  publish(store, ['k4']);
  expect(scan(store, 'k3')).toEqual([3, 13, 23, 30]);
  expect(scan(store, 'k3')).toEqual([3, 13, 23]);
});

test('FL4: reads that start near the end, as those of `newest` and live readers do, share the cache', () => {
  const store = openSingles();

  expect(scan(store, 'k0', { from: 20 })).toHaveLength(10);
  expect(scan(store, 'k3', { from: 17 })).toEqual([17, 18, 19, 23]);
  expect(scan(store, 'k8', { from: 17, bytesMax: 1 })).toEqual([18, 28]);
});

test('FL4: a missing publish of the key is an error', () => {
  const store = openSingles();
  scan(store, 'k0');
  store.database.exec('DELETE FROM run WHERE base = 13');

  expect(scan(store, 'k4')).toEqual([4, 14, 24]);
  expect(() => scan(store, 'k3')).toThrow('messages from 13 are missing');
});

test('FL4: dropped messages are not skipped as if they were retained', () => {
  const store = openSingles();
  scan(store, 'k0');
  store.writer.trim(S_ID, at(7));
  const range = { streamId: S_ID, from: at(2), end: at(30), bytesMax: 1 };

  expect(store.reader.scan(range, byKey('k9'))).toEqual({ chunks: [], end: 2 });
});

test('FL4: the cache forgets the least recently used messages', () => {
  const hashes = new KeyHashes(2);
  const keys = Array.from({ length: 1_500 }, () => 'other');
  const chunkAt = (base: number): StoredChunk => ({
    ...batchOfKeys(keys),
    base: at(base),
    timeMs: 0,
  });
  const candidate = (from: number): number =>
    hashes.nextCandidate({ streamId: S_ID, from, end: 9_000 }, hashKey(Buffer.from('wanted')));

  hashes.add(S_ID, chunkAt(0));
  expect(candidate(0)).toBe(1_500);
  hashes.add(S_ID, chunkAt(1_500));
  expect([candidate(0), candidate(1_024)]).toEqual([0, 3_000]);
  hashes.add(S_ID, chunkAt(0));
  expect(candidate(0)).toBeGreaterThanOrEqual(1_500);
});

const KEY = fc.constantFrom('a', 'b', 'c', 'd');
const STEP = fc.oneof(
  fc.record({
    chunks: fc.array(fc.array(KEY, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 3 }),
  }),
  fc.record({ key: KEY, from: fc.nat(20), bytesMax: fc.constantFrom(1, 20, 1_000) }),
  fc.constant('pack' as const),
);

test('F10 FL4: a read gets every message of its key once, whatever was read or packed before', async () => {
  await fc.assert(
    fc.property(fc.array(STEP, { minLength: 15, maxLength: 30 }), (steps) => {
      using folder = temporaryFolder();
      const store = openPackedStore(folder.path);
      using _ = store.database;
      store.create({ segment_max_bytes: 60 });
      const keys: string[] = [];
      for (const step of steps) {
        if (step === 'pack') {
          store.packAll();
          store.sweepAll();
        } else if ('chunks' in step) {
          publish(store, ...step.chunks);
          keys.push(...step.chunks.flat());
        } else {
          const isWanted = (n: number): boolean => n >= step.from && keys[n] === step.key;
          const found = scan(store, step.key, step).filter(isWanted);
          expect(found).toEqual([...keys.keys()].filter(isWanted));
        }
      }
    }),
    { numRuns: runs(30) },
  );
});
