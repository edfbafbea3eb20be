/** Runs the writer in a worker thread, so that fsync and compression do not block the event loop. */
import { packCommit, unpackOutcomes } from './packed-commit.ts';
import type { StoreWriter } from './store-writer.ts';
import { ThreadCalls } from './thread-calls.ts';
import type { WriteCall, WriteJob } from './write-job.ts';

/** Larger buffers are transferred; smaller ones are cheaper to copy. */
const COPIED_BYTES_MAX = 64 * 1024;

export interface WriterThreadData {
  /** Path of the database, which the thread opens itself. */
  readonly location: string;
  readonly packBytesMin: number;
  /** The interval between maintenance runs. Defaults to a minute. */
  readonly maintainEveryMs?: number | undefined;
}

export interface ThreadOptions extends WriterThreadData {
  /** Called when there is work for the sweeper. */
  readonly enqueued: () => void;
  /** Overrides the worker's module. */
  readonly entry?: URL;
}

/** Resolves when the thread has opened the database. */
export async function startThreadWriter(options: ThreadOptions): Promise<StoreWriter> {
  const { location, packBytesMin, maintainEveryMs, enqueued, entry } = options;
  const thread = new ThreadCalls<WriteJob>({
    name: 'writer',
    entry: entry ?? new URL('./writer-thread.ts', import.meta.url),
    data: { location, packBytesMin, maintainEveryMs } satisfies WriterThreadData,
    enqueued,
  });
  await thread.ready;
  return {
    call: ((method, ...args) =>
      send(thread, { kind: method, args } as WriteCall)) as StoreWriter['call'],
    close: () => close(thread),
  };
}

/** Completes the jobs that were already sent. */
async function close(thread: ThreadCalls<WriteJob>): Promise<void> {
  try {
    if (!thread.isDead) await thread.call({ kind: 'close' });
  } finally {
    await thread.exited;
  }
}

/** Appends are packed; all other arguments are cloned. */
async function send(thread: ThreadCalls<WriteJob>, call: WriteCall): Promise<unknown> {
  if (call.kind === 'commit') {
    const job = packCommit(call.args[0]);
    const isLarge = job.records.length > COPIED_BYTES_MAX;
    return unpackOutcomes(await thread.call<string>(job, isLarge ? [job.records.buffer] : []));
  }
  if (call.kind === 'commitWithChanges') {
    const [appends, saves] = call.args;
    const result = await thread.call<{ outcomes: string }>({
      kind: call.kind,
      saves,
      commit: packCommit(appends),
    });
    return { ...result, outcomes: unpackOutcomes(result.outcomes) };
  }
  if (call.kind === 'release') {
    const [steps, appends] = call.args;
    const packed = await thread.call<string | undefined>({
      kind: 'release',
      steps,
      commit: packCommit(appends),
    });
    return packed === undefined ? undefined : unpackOutcomes(packed);
  }
  return await thread.call(call);
}
