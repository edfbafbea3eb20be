/** Consecutive chunks that many filtered readers search. Their keys are decoded once, for the first reader of a key. */
import type { MessageFilter } from '../../core/filter/filter.ts';
import { type Offset, offset } from '../../core/log/ids.ts';
import type { ChunkRange, ScannedChunks, StoredChunk } from '../../ports/log-store.ts';
import { recordKey, skipRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { detached } from './detached-chunk.ts';

/** An estimate of a message's entry in the index. */
const INDEX_ENTRY_BYTES = 256;

/** Each message of a key is a chunk of its own. Keys are bytes, as Latin-1 text. */
type KeyIndex = ReadonlyMap<string, readonly StoredChunk[]>;

export class ScanWindow {
  readonly end: Offset;
  readonly memoryBytes: number;
  readonly #chunks: readonly StoredChunk[];
  #index: KeyIndex | undefined;

  constructor(chunks: readonly StoredChunk[]) {
    this.#chunks = chunks.map(detached);
    const last = chunks.at(-1);
    this.end = offset(last === undefined ? 0 : last.base + last.count);
    this.memoryBytes = this.#chunks.reduce(
      (sum, { records, count }) => sum + records.buffer.byteLength + count * INDEX_ENTRY_BYTES,
      0,
    );
  }

  has(at: Offset): boolean {
    return at >= (this.#chunks[0]?.base ?? 0) && at < this.end;
  }

  /** Like `scanChunks` of the store, for a range that starts in the window. */
  scan({ from, end, bytesMax }: ChunkRange, { key }: MessageFilter): ScannedChunks {
    const chunks: StoredChunk[] = [];
    let bytes = 0;
    for (const chunk of key === undefined ? this.#chunks : this.#messagesOf(key)) {
      if (chunk.base + chunk.count <= from) continue;
      if (chunk.base >= end) break;
      if (bytes >= bytesMax) return { chunks, end: chunk.base };
      chunks.push(chunk);
      bytes += chunk.bytes;
    }
    return { chunks, end: offset(Math.min(this.end, end)) };
  }

  #messagesOf(key: string): readonly StoredChunk[] {
    this.#index ??= indexByKey(this.#chunks);
    return this.#index.get(latin1(Buffer.from(key))) ?? [];
  }
}

function indexByKey(chunks: readonly StoredChunk[]): KeyIndex {
  const index = new Map<string, StoredChunk[]>();
  for (const { base, count, records, timeMs, jsonChecked } of chunks) {
    const reader = new VarintReader(records);
    for (let at = base; at < base + count; at = offset(at + 1)) {
      const start = reader.position;
      const key = recordKey(reader);
      const bytes = skipRecord(reader);
      if (key === undefined) continue;
      const name = latin1(key);
      const messages = index.getOrInsert(name, []);
      const record = records.subarray(start, reader.position);
      messages.push({ base: at, count: 1, records: record, bytes, timeMs, jsonChecked });
    }
  }
  return index;
}

function latin1({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('latin1');
}
