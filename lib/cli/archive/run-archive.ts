/** One run: archives what is new in each matching stream, until it is done or must stop (SPEC AR1, AR6, AR9). */

import type { Client } from '../../client/connect.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { quote } from '../../core/quote.ts';
import { describeLoss } from './describe-loss.ts';
import { type Expiry, expireFiles } from './expire-files.ts';
import { FileBatches, type Written } from './file-batches.ts';
import { type Journal, withJournal } from './journal.ts';
import type { ArchiveEvent, ArchiveState, Reservation, StreamPosition } from './manifests.ts';
import { requireOwnService } from './own-service.ts';
import type { ArchiveStore } from './stored-files.ts';
import {
  isVanished,
  newSteps,
  rebuildFile,
  type Source,
  type Step,
  StreamProblem,
} from './stream-files.ts';
import { streamMatcher } from './stream-pattern.ts';

const STREAMS_AT_ONCE = 4;

interface RunOptions {
  readonly client: Client;
  readonly store: ArchiveStore;
  /** `*` matches any text. */
  readonly pattern: string;
  /** Ends the reading. What was read is still written. */
  readonly signal: AbortSignal;
  /** Without it, nothing expires. */
  readonly expiry?: Expiry | undefined;
}

export interface ArchiveResult {
  readonly streams: number;
  /** What this run has written. */
  readonly files: number;
  readonly messages: number;
  /** The files that this run has removed because of their age. */
  readonly expired: number;
  /** False if it stopped early. The next run continues. */
  readonly complete: boolean;
  /** Each of these fails the run. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

export async function runArchive(options: RunOptions): Promise<ArchiveResult> {
  const { store, signal, expiry } = options;
  const written = { files: 0, messages: 0 };
  const result = await withJournal(store, (journal) => new Pass(options, journal, written).run());
  if (expiry === undefined || !result.complete) return { ...result, expired: 0 };
  const { expired, problems } = await expireFiles({ ...expiry, store, signal });
  const complete = !signal.aborted;
  return { ...result, expired, complete, problems: [...result.problems, ...problems] };
}

/** One attempt, which ends if another run overtakes it. */
class Pass {
  readonly #options: RunOptions;
  readonly #journal: Journal;
  readonly #written: Written;
  readonly #batches: FileBatches;
  readonly #failure = new AbortController();
  readonly #source: Source;
  readonly #problems: string[] = [];

  constructor(options: RunOptions, journal: Journal, written: Written) {
    this.#options = options;
    this.#journal = journal;
    this.#written = written;
    this.#batches = new FileBatches(options.store, journal, written);
    const signal = AbortSignal.any([options.signal, this.#failure.signal]);
    this.#source = { client: options.client, signal };
  }

  async run(): Promise<Omit<ArchiveResult, 'expired'>> {
    const { state } = this.#journal;
    await requireOwnService(this.#options.client, state);
    const streams = await selectStreams(this.#options, state);
    // Streams that the last run did not reach come first.
    const resume = streams.findIndex(({ stream_id: id }) => id === state.stopped_at) + 1;
    const queue = [...streams.slice(resume), ...streams.slice(0, resume)].values();
    let lastBegun = state.stopped_at;
    const work = async (): Promise<void> => {
      for (const stream of queue) {
        if (this.#source.signal.aborted) return;
        lastBegun = stream.stream_id;
        await this.#archive(stream).catch((error: unknown) => this.#handle(stream, error));
      }
    };
    await Promise.all(Array.from({ length: STREAMS_AT_ONCE }, work));
    this.#failure.signal.throwIfAborted();
    await this.#batches.flush();
    for (const stream of this.#batches.extended)
      await this.#completeReserved(stream).catch((error: unknown) => this.#handle(stream, error));
    this.#failure.signal.throwIfAborted();
    const complete = !this.#options.signal.aborted;
    const events = state.unreported.splice(0);
    state.stopped_at = complete ? undefined : lastBegun;
    await this.#journal.commit();
    const losses = events.filter((event) => event.kind === 'gap' || event.kind === 'vanished');
    return {
      streams: streams.filter(({ vanished }) => !vanished).length,
      ...this.#written,
      complete,
      problems: [...losses.map(describeLoss), ...this.#problems],
      warnings: events.filter((event) => event.kind === 'restored').map(describeRestore),
    };
  }

  async #archive(stream: StreamPosition): Promise<void> {
    await this.#completeReserved(stream);
    for await (const step of newSteps(this.#source, stream)) await this.#apply(stream, step);
  }

  async #completeReserved(stream: StreamPosition): Promise<void> {
    while (stream.reserved.length > 0) {
      if (this.#batches.extended.has(stream)) await this.#batches.flush();
      const unwritten: Reservation[] = [];
      for (const reservation of [...stream.reserved]) {
        this.#source.signal.throwIfAborted();
        if (!(await this.#batches.adopt(stream, reservation))) unwritten.push(reservation);
      }
      for (const reservation of unwritten)
        await this.#batches.write(stream, await rebuildFile(this.#source, stream, reservation));
    }
  }

  async #apply(stream: StreamPosition, step: Step): Promise<void> {
    const { next, sourceId, file, gap, isRollback } = step;
    stream.next = next;
    stream.source_id = sourceId;
    stream.vanished = undefined;
    if (gap) {
      const { requested: first, missing } = gap;
      this.#journal.recordEvent(stream, { kind: 'gap', first, next, missing });
    }
    if (isRollback) {
      stream.rollbacks = (stream.rollbacks ?? 0) + 1;
      this.#journal.recordEvent(stream, { kind: 'restored', next });
    }
    if (file) await this.#batches.add(stream, file);
  }

  /** A failure of one stream spares the others. One of the service or the destination ends the pass. */
  #handle(stream: StreamPosition, error: unknown): void {
    if (this.#source.signal.aborted && error === this.#source.signal.reason) return;
    if (isVanished(error)) {
      if (!stream.vanished) this.#journal.recordEvent(stream, { kind: 'vanished' });
      stream.vanished = true;
    } else if (
      error instanceof StreamProblem ||
      (error instanceof ClientError && !concernsService(error))
    ) {
      this.#problems.push(`${quote(stream.name)} was not archived to its end: ${error.message}`);
    } else {
      this.#failure.abort(error);
    }
  }
}

function concernsService({ code, status }: ClientError): boolean {
  return code === 'connection_failed' || code === 'signing_failed' || status === 401;
}

/** Adds the new streams to the state. Returns them with the known ones, which may have vanished since. */
async function selectStreams(
  { client, pattern }: RunOptions,
  state: ArchiveState,
): Promise<StreamPosition[]> {
  const matches = streamMatcher(pattern);
  const [prefix] = pattern.split('*');
  const list = prefix ? { prefix } : {};
  const owners = new Map<string, string>();
  for await (const { name, partition_count: partitions } of client.superStreams(list))
    for (let index = 0; index < partitions; index++) owners.set(`${name}-${index}`, name);
  const listed = (await Array.fromAsync(client.streams(list))).filter(({ name }) =>
    matches({ name, super_stream: owners.get(name) }),
  );
  const known = new Set(state.streams.map(({ stream_id: id }) => id));
  state.began_at ??= listed.reduce((newest, entry) => Math.max(newest, entry.created_at), 0);
  for (const { name, stream_id, created_at: createdAt } of listed) {
    if (known.has(stream_id)) continue;
    const start = createdAt > state.began_at ? { next: 0 } : {};
    state.streams.push({ name, stream_id, super_stream: owners.get(name), ...start, reserved: [] });
  }
  const matching = state.streams.filter(matches);
  if (matching.length === 0)
    throw new Error(
      `no stream that you may read matches ${quote(pattern)}; the only wildcard is *, as in 'audit.*'`,
    );
  const present = new Set(listed.map(({ stream_id: id }) => id));
  return matching.filter(
    ({ stream_id: id, vanished, reserved }) => present.has(id) || !vanished || reserved.length > 0,
  );
}

function describeRestore({ stream, next }: Extract<ArchiveEvent, { kind: 'restored' }>): string {
  return `${quote(stream)} was restored from a backup; its archive keeps the earlier rows, and continues at offset ${next} with a new source_id`;
}
