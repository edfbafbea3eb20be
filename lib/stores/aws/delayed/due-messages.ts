/** Loads the records of due messages. */

import { assert } from '../../../core/assert.ts';
import type { DueMessage } from '../../../ports/timers.ts';
import type { AwsContext } from '../aws-context.ts';
import { allEnded, Slots } from '../shared/slots.ts';
import { getAll } from '../shared/table-reads.ts';
import { holderKey, withRecord } from './delayed-bodies.ts';
import { byId, type StoredTimer } from './timer-item.ts';

export interface LoadedTimer {
  readonly timer: StoredTimer;
  readonly due: DueMessage;
}

/** Concurrent object reads. At 512 MB, 16 use all the CPU time, and further connections only take memory. */
const READS_MAX = 64;
/** A longer range of a bulk counts as several reads. */
const READ_BYTES = 512 * 1024;

/** Serves successive plans of one shard, until a read fails. */
export class RecordReader {
  readonly #context: AwsContext;
  readonly #slots: Slots;
  readonly #defer: ((read: Promise<unknown>) => void) | undefined;
  /** The reads of the last call, by message. A stored message never changes. */
  #reads = new Map<string, Promise<readonly LoadedTimer[]>>();

  /** `defer` takes over the wait for reads ahead, which no call may come to need. */
  constructor(context: AwsContext, defer?: (read: Promise<unknown>) => void) {
    this.#defer = defer;
    this.#context = context;
    this.#slots = new Slots(Math.ceil(READS_MAX * context.memoryShare ** 2));
  }

  /**
   * In release order. Returns undefined if a message was removed concurrently. An empty record means
   * that its object is missing. Starts to read `ahead` for the next call.
   */
  async load(
    timers: readonly StoredTimer[],
    ahead: readonly StoredTimer[] = [],
  ): Promise<readonly LoadedTimer[] | undefined> {
    const earlier = this.#reads;
    this.#reads = new Map();
    const read = (some: readonly StoredTimer[]) => {
      const key = some.map(({ message }) => message.id).join();
      const weight = some.length > 1 ? Math.ceil(spanOf(some) / READ_BYTES) : 1;
      const reading =
        earlier.get(key) ?? this.#slots.run(() => readTogether(this.#context, some), weight);
      this.#reads.set(key, reading);
      return reading;
    };
    const reads = [...Map.groupBy(timers, (timer) => timer.bulk ?? timer).values()].map(read);
    for (const timer of ahead) if (timer.bulk === undefined) this.#defer?.(read([timer]));
    const loaded = (await allEnded(reads)).flat().sort((a, b) => byId(a.timer, b.timer));
    const lost = loaded.flatMap(({ timer, due }) => (due.record.length === 0 ? timer : []));
    return (await allExist(this.#context, lost)) ? loaded : undefined;
  }
}

async function allExist({ table }: AwsContext, timers: readonly StoredTimer[]): Promise<boolean> {
  const keys = [...new Map(timers.map(holderKey).map((key) => [key.s, key])).values()];
  return (await getAll(table, keys)).length === keys.length;
}

/** The bytes of one object from the first record through the last. They include any cancelled records in between. */
function spanOf(timers: readonly StoredTimer[]): number {
  const first = timers[0]?.body;
  const last = timers.at(-1)?.body;
  if (first?.kind !== 'object' || last?.kind !== 'object') return 0;
  return last.offset + last.length - first.offset;
}

/** Reads one message, or messages of one bulk as a single range. */
async function readTogether(
  context: AwsContext,
  timers: readonly StoredTimer[],
): Promise<readonly LoadedTimer[]> {
  const [first] = timers;
  if (first?.body.kind !== 'object')
    return first ? [{ timer: first, due: await withRecord(context, first) }] : [];
  const start = first.body.offset;
  const { record: range } = await withRecord(context, {
    ...first,
    body: { ...first.body, length: spanOf(timers) },
  });
  // A view would keep the cancelled records in memory, which no limit of a plan counts.
  const isSparse = range.length > 2 * timers.reduce((sum, timer) => sum + spanOf([timer]), 0);
  return timers.map((timer) => {
    const { message, jsonChecked, body } = timer;
    assert(body.kind === 'object', 'a bulk has no inline records');
    const view = range.subarray(body.offset - start, body.offset - start + body.length);
    return {
      timer,
      due: { ...message, jsonChecked, record: isSparse ? new Uint8Array(view) : view },
    };
  });
}
