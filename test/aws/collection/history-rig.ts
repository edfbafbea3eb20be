/** A store with generated streams. Its clock advances by the modelled duration of each call, and a run ends at a deadline. */

import type { StreamSettings } from '../../../lib/core/log/settings.ts';
import type { AwsContext } from '../../../lib/stores/aws/aws-context.ts';
import { createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { removeUnneeded } from '../../../lib/stores/aws/segments/remove-unneeded.ts';
import { listOf, listValue, numberValue } from '../../../lib/stores/aws/shared/attribute.ts';
import type { ObjectPage, Objects } from '../../../lib/stores/aws/shared/objects.ts';
import type {
  Item,
  ItemKey,
  QueryPage,
  QueryRequest,
  Table,
} from '../../../lib/stores/aws/shared/table.ts';
import { controlKey, tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import type { CachedStream } from '../../../lib/stores/aws/streams/stream-loader.ts';
import { encodeChunkObject } from '../../../lib/stores/format/chunk-object.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { batchOfSize, idOf, streamName } from '../../support/batches.ts';
import { createManualClock } from '../../support/manual-clock.ts';
import {
  GeneratedStream,
  type HistoryShape,
  type KeyRange,
  MESSAGE_BYTES,
} from './generated-stream.ts';

export const HOUR_MS = 3_600_000;
/** Assumed, except for the CPU time of an index item, which was measured through the SDK. */
const DURATION_MS = {
  query: 10,
  indexItem: 0.4,
  segmentItem: 0.03,
  itemDeletion: 1,
  listing: 100,
  objectDeletion: 0.3,
};
/** About 1 MB of index items. */
const PAGE_ITEMS_MAX = 2_100;
/** Including delete markers. */
const PAGE_NAMES = 1_000;
const DEADLINE = new Error('the run has ended');
const CHUNK = encodeChunkObject([{ ...batchOfSize(1, MESSAGE_BYTES), timeMs: 0 }]);

/** Returns true if more is left. */
export type TaskStep = (context: AwsContext, stream: CachedStream) => Promise<boolean>;

export const removalStep: TaskStep = async (context, stream) =>
  (await removeUnneeded(context, stream)).againMs !== undefined;

export class HistoryRig {
  /** Holds all but the generated items. */
  readonly table = createMemoryTable();
  readonly told: string[] = [];
  readonly read = { indexItems: 0, segmentItems: 0, listings: 0 };
  nowMs = 1_800_000_000_000;
  readonly #streams = new Map<string, GeneratedStream>();
  #deadlineMs = Number.POSITIVE_INFINITY;
  #draws = 0;

  /** Its last segment was packed 65 minutes ago. */
  async add(shape: HistoryShape, settings: StreamSettings = {}): Promise<GeneratedStream> {
    const id = idOf(this.#streams.size + 1);
    const stream = new GeneratedStream(id, shape, this.nowMs - 65 * 60_000);
    const { sealedEnd, next } = stream;
    this.#streams.set(id, stream);
    const entry = { name: streamName(id), streamId: id, settings, createdMs: 0 };
    await createAwsStore(this.#parts()).catalog.create(entry);
    const end = numberValue(sealedEnd);
    await this.set(controlKey(id), {
      se: end,
      pe: end,
      sy: numberValue(sealedEnd * MESSAGE_BYTES),
    });
    await this.publishTo(stream, next);
    return stream;
  }

  async publishTo(stream: GeneratedStream, next: number): Promise<void> {
    const key = tailKey(streamName(stream.id));
    const first = stream.activeFirst;
    await this.set(key, {
      n: listValue(numberValue(next), ...listOf(await this.table.get(key), 'n').slice(1)),
      b: numberValue(next),
      l: numberValue(next - 1),
      y: numberValue(next * MESSAGE_BYTES),
      g: listValue(...[first + 1, first * MESSAGE_BYTES, stream.timeMs(first)].map(numberValue)),
    });
  }

  async trim({ id }: GeneratedStream, first: number): Promise<void> {
    await this.set(tailKey(streamName(id)), { t: numberValue(first) });
  }

  async set(key: ItemKey, attributes: Item): Promise<void> {
    await this.table.put({ item: { ...(await this.table.get(key)), ...attributes } }, 'repair');
  }

  /** A new process. */
  open(): AwsContext {
    return createAwsContext(this.#parts());
  }

  /** Returns true if the task ended in this run. */
  async run({ id }: GeneratedStream, runMs: number, step = removalStep): Promise<boolean> {
    const context = this.open();
    this.#deadlineMs = this.nowMs + runMs;
    try {
      for (;;) if (!(await step(context, await context.streams.loadById(id)))) return true;
    } catch (error) {
      if (error !== DEADLINE) throw error;
      return false;
    } finally {
      this.#deadlineMs = Number.POSITIVE_INFINITY;
    }
  }

  /** Returns the number of runs that the task took. */
  async finish(
    stream: GeneratedStream,
    { runMs = 3_000, runsMax = 200, step = removalStep } = {},
  ): Promise<number> {
    for (let runs = 1; runs <= runsMax; runs++)
      if (await this.run(stream, runMs, step)) return runs;
    throw new Error(`the task is unfinished after ${runsMax} runs`);
  }

  #parts(): Parameters<typeof createAwsContext>[0] {
    return {
      table: this.#generatedTable(),
      objects: this.#generatedObjects(),
      clock: { ...createManualClock(0), nowMs: () => this.nowMs, elapsedMs: () => this.nowMs },
      // High values, so that no sample is taken of the pieces, which have no content.
      random: { hex128: () => `ff${this.#draws++}`.padEnd(32, 'f') },
      meter: createPrometheusMeter(),
      telemetry: { warn() {}, error: (event) => void this.told.push(event) },
    };
  }

  #spend(ms: number): void {
    if (this.nowMs >= this.#deadlineMs) throw DEADLINE;
    this.nowMs += Math.ceil(ms);
  }

  #generatedTable(): Table {
    const { table } = this;
    const owner = (k = '') => (/^[IG]/.test(k) ? this.#streams.get(k.slice(1)) : undefined);
    return {
      ...table,
      query: async (request) => {
        const stream = owner(request.k);
        return stream ? this.#query(stream, request) : await table.query(request);
      },
      deleteMany: async (keys) => {
        const stream = owner(keys[0]?.k);
        if (stream === undefined) return await table.deleteMany(keys);
        const range = keys[0].k.startsWith('I') ? stream.index : stream.segments;
        this.#spend(keys.length * DURATION_MS.itemDeletion);
        range.delete(keys.map(({ s }) => s));
      },
      scan: () => this.#scan(),
    };
  }

  async *#scan(): AsyncGenerator<Item> {
    yield* this.table.scan();
    for (const stream of this.#streams.values())
      for (const [at, isPresent] of stream.index.present.entries())
        if (isPresent) yield stream.indexItem(at);
  }

  #query(stream: GeneratedStream, request: QueryRequest): QueryPage {
    const isIndex = request.k.startsWith('I');
    const limit = Math.min(request.limit ?? PAGE_ITEMS_MAX, PAGE_ITEMS_MAX);
    const found = positions(isIndex ? stream.index : stream.segments, request)
      .take(limit)
      .toArray();
    this.#spend(
      DURATION_MS.query + found.length * DURATION_MS[isIndex ? 'indexItem' : 'segmentItem'],
    );
    this.read[isIndex ? 'indexItems' : 'segmentItems'] += found.length;
    const items = found.map((at) => (isIndex ? stream.indexItem(at) : stream.segmentItem(at)));
    return { items, ...(found.length === limit && { next: `${found.at(-1) + 1}` }) };
  }

  #generatedObjects(): Objects {
    return {
      ...createMemoryObjects(),
      get: async (name) => (name.includes('/c/') ? CHUNK.slice() : undefined),
      list: async ({ prefix, page = '' }) => {
        this.#spend(DURATION_MS.listing);
        this.read.listings++;
        const range = this.#namesOf(prefix);
        return range ? listPage(range, page) : { names: [] };
      },
      deleteMany: async (names) => {
        this.#spend(names.length * DURATION_MS.objectDeletion);
        this.#namesOf(names[0]).delete(names);
      },
    };
  }

  /** The prefix of a whole stream lists only its chunks. */
  #namesOf(prefix: string): KeyRange | undefined {
    const [, id, folder] = prefix.split('/');
    const stream = this.#streams.get(id);
    return { '': stream?.chunks, c: stream?.chunks, s: stream?.pieces }[folder];
  }
}

function* positions(
  range: KeyRange,
  { from = '', to = '~', page, descending }: QueryRequest,
): Generator<number> {
  const present = range.present.subarray(0, range.seek(`${to}\0`));
  if (descending) {
    yield* [present.lastIndexOf(1)].filter((at) => at >= 0);
    return;
  }
  const start = page === undefined ? range.seek(from) : Number(page);
  for (let at = present.indexOf(1, start); at >= 0; at = present.indexOf(1, at + 1)) yield at;
}

function listPage(range: KeyRange, page: string): ObjectPage {
  const start = range.seek(`${page}\0`);
  const end = Math.min(start + PAGE_NAMES, range.present.length);
  const names: string[] = [];
  for (let at = start; at < end; at++) if (range.present[at]) names.push(range.keyAt(at));
  return { names, ...(end < range.present.length && { next: range.keyAt(end - 1) }) };
}
