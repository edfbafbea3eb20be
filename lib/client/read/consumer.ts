/**
 * A consumer is a named offset stored on the server. `consume` commits each page when the next is requested, so an
 * unfinished page is redelivered after a restart.
 */

import { storedEndWarning } from '../../wire/relative-start.ts';
import { WAIT_SECONDS_MAX } from '../../wire/request-limits.ts';
import { type DeleteOptions, Resource } from '../resources/resource.ts';
import { ClientError, invalid } from '../shared/client-error.ts';
import type { Duration } from '../shared/duration.ts';
import { decodedAnswer } from '../shared/message-object.ts';
import { type Warn, warnOnConsole } from '../shared/options.ts';
import { checkedPage, type Schema } from '../shared/schema.ts';
import { StopDeadline } from '../shared/stop-deadline.ts';
import { systemTimer } from '../shared/timer.ts';
import { jsonRequest } from '../transport/json-request.ts';
import { brief, lasting, type Retrying, retried } from '../transport/retry.ts';
import { streamPath, type Transport } from '../transport/transport.ts';
import { parseMs } from '../work/work-stop.ts';
import { ackQuery } from './ack-query.ts';
import { ConsumerPageSize } from './consumer-page-size.ts';
import { sendWithCursors } from './cursors.ts';
import { type ReadFilterOptions, sourceHeader } from './filter.ts';
import { cursorOf, integer, loadPage, type Page, type PageQuery } from './page.ts';
import { Poller, type Polling } from './polling.ts';
import {
  firstQuery,
  type LoadPage,
  loadTracked,
  type ReportsGeneration,
  type StartOptions,
  withOwnWarnings,
} from './read.ts';
import type { RunningReaders } from './running-readers.ts';

export interface ConsumerOptions {
  readonly stream: string;
  /** Up to 255 bytes. Clients that use the same name share the offset. */
  readonly name: string;
}

/** Read options without `from`, because reading starts at the stored offset. */
export interface ConsumeOptions
  extends ReadFilterOptions,
    Pick<StartOptions, 'onGap' | 'onFuture' | 'pageBytes' | 'signal' | 'fromDefault'> {
  /**
   * Maximum messages per page. Without this and `pageBytes`, a page has up to 1,000, or as many up to 10,000 as the
   * loop finishes in a second.
   */
  readonly pageMessages?: number;
  /** Commits and ends at the tail: immediately with `true`, or once no message has arrived for this long. */
  readonly stopWhenIdle?: boolean | Duration;
}

export interface ConsumerInfo {
  readonly name: string;
  readonly next: number;
  readonly processed: number | null;
  readonly updated_at: number;
  /** An ack that has it cannot undo a later rewind. */
  readonly generation?: number;
  readonly lag: { readonly messages: number; readonly ms?: number };
}

export interface ConsumerTools {
  readonly warn?: Warn;
  readonly transport: Transport;
  readonly retrying: Retrying;
  readonly polling?: Polling;
  readonly load: LoadPage;
  readonly readers?: RunningReaders;
  readonly signal: AbortSignal;
}

interface NextRequest {
  readonly poller: Poller;
  readonly leftMs: number;
  readonly bounds?: Partial<PageQuery>;
}

export class Consumer {
  readonly #tools: ConsumerTools;
  readonly #options: ConsumerOptions;
  readonly #path: string;
  readonly #schema: Schema | undefined;

  constructor(tools: ConsumerTools, options: ConsumerOptions, schema?: Schema) {
    this.#schema = schema;
    this.#tools = tools;
    this.#options = options;
    this.#path = streamPath(options.stream, 'consumers', options.name);
  }

  /** The next offset to read; undefined, not 0, when none is stored. */
  async get(): Promise<number | undefined> {
    this.#forgetEndedReader();
    try {
      return this.#continueFrom(await this.#request('GET', this.#path));
    } catch (error) {
      if (error instanceof ClientError && error.code === 'no_stored_offset') return undefined;
      throw error;
    }
  }

  /** Overwrites the offset, even with a lower one. Returns the stored offset, as {@link ack} does. */
  async set(next: number): Promise<number> {
    this.#forgetEndedReader();
    return this.#continueFrom(await this.#request('PUT', this.#path, { body: { next } }));
  }

  /**
   * Advances the offset past the message with this offset, or to this cursor. Never moves back, so duplicate and late
   * acks are safe. Rejects with `consumer_rewound` after a rewind since `generation`, by default that of the cursor or
   * of this client's latest reader. After a restore since `sourceId`, which has the same default, it stores at most
   * the restore point, and warns. If it needs one of them and has none, it rejects with `cursor_required`.
   */
  async ack(
    through: number | string,
    options?: { readonly generation?: number | undefined; readonly sourceId?: string | undefined },
  ): Promise<number> {
    const { stream, name } = this.#options;
    const reader = this.#tools.readers?.latest(stream, name);
    const query = ackQuery(through, { ...options, reader });
    const stored = await sendWithCursors(query, ({ commit, generation, sourceId }) =>
      this.#request('POST', `${this.#path}/ack`, {
        body: { through: typeof commit === 'number' ? commit - 1 : commit, generation },
        sourceId,
      }),
    );
    const { generation } = query;
    if (generation !== undefined && reader?.generation === generation)
      reader.generation = stored.generation ?? generation;
    return stored.next;
  }

  describe(): Promise<ConsumerInfo> {
    return new Resource(this.#tools, this.#path).call('GET');
  }

  delete(options?: DeleteOptions): Promise<void> {
    this.#forgetEndedReader();
    return new Resource(this.#tools, this.#path).delete(options);
  }

  #forgetEndedReader(): void {
    this.#tools.readers?.forgetEnded(this.#options.stream, this.#options.name);
  }

  #continueFrom({ next, generation = 0 }: ConsumerInfo): number {
    this.#tools.readers?.noteRewind(this.#options.stream, this.#options.name, generation);
    return next;
  }

  async *pages(
    options: ConsumeOptions & { readonly signal: AbortSignal },
  ): AsyncGenerator<Page, void, void> {
    if (!options?.signal)
      throw invalid('signal', 'pages() requires a signal; use consume() instead');
    const { stream, name: consumer } = this.#options;
    const reader = withOwnWarnings({ ...options, stream, consumer }, this.#tools.warn);
    yield* this.#tools.readers?.run(reader, (run) => this.#pages(run)) ?? this.#pages(reader);
  }

  async *#pages(
    options: ConsumeOptions & ReportsGeneration & { readonly signal: AbortSignal },
  ): AsyncGenerator<Page, void, void> {
    const poller = new Poller(this.#tools.polling);
    const pageSize = new ConsumerPageSize(options);
    const { signal } = options;
    const idleMs = idleMsOf(options);
    let busyAtMs = this.#nowMs();
    let page = await this.#next(options, { poller, leftMs: idleMs }, undefined);
    if (page?.hasStartPastEnd) this.#tools.warn?.(storedEndWarning(this.#options.name, page.next));
    let sourceId: string | undefined;
    while (page !== undefined) {
      const deliveredAtMs = this.#nowMs();
      const isFinished = yield* this.#deliver(page, options);
      const bounds = pageSize.after(page, this.#nowMs() - deliveredAtMs);
      // A response without the source's header counts as no change.
      sourceId = page.sourceId ?? sourceId;
      const current: Page = { ...page, sourceId };
      if (current.count > 0) busyAtMs = this.#nowMs();
      const leftMs = Math.max(busyAtMs + idleMs - this.#nowMs(), 0);
      const isIdle = current.isUpToDate && leftMs === 0 && !signal.aborted;
      if (isIdle) return await this.#commit(current, options);
      page = await this.#next(options, { poller, leftMs, bounds }, current);
      if (page === undefined && isFinished) await this.#commit(current, options);
    }
  }

  /** Yields the page unless it is empty, and returns whether the loop finished its messages. */
  async *#deliver(
    page: Page,
    options: ConsumeOptions & ReportsGeneration & { readonly signal: AbortSignal },
  ): AsyncGenerator<Page, boolean, void> {
    if (page.generation !== undefined) options.onGeneration?.(page.generation);
    options.onCursor?.(cursorOf(page));
    if (page.gap !== undefined) options.onGap?.(page.gap);
    if (page.count === 0) return false;
    const checked = this.#schema
      ? await checkedPage(this.#schema, page, this.#options.stream)
      : page;
    let isExhausted = false;
    const messages = {
      *[Symbol.iterator]() {
        yield* checked.messages;
        isExhausted = true;
      },
    };
    yield { ...page, messages };
    // A loop that reacts to the abort by skipping messages has not finished its page.
    return isExhausted || !options.signal.aborted;
  }

  #nowMs(): number {
    return this.#tools.retrying.timer.now?.() ?? systemTimer.now?.() ?? 0;
  }

  /** Uses a read because, unlike `ack`, it checks that the stream was not recreated. */
  async #commit(
    page: Page,
    { signal: stop, ...options }: ConsumeOptions & { readonly signal: AbortSignal },
  ): Promise<void> {
    const { transport, retrying, signal, warn = warnOnConsole } = this.#tools;
    const bounds = { limit: 1, before: page.next, onGap: 'continue', onFuture: 'clamp' } as const;
    const query = { ...this.#query(options, page), ...bounds, warn };
    const deadline = new StopDeadline(retrying.timer, stop);
    try {
      await deadline.limit(signal, (limited) =>
        retried(brief(retrying), limited, () => loadPage(transport, query, limited)),
      );
    } catch (error) {
      warn(
        `could not commit offset ${page.next} of ${this.#path}; the last page may be repeated`,
        error,
      );
    }
  }

  /** Waits for about `leftMs` at most. Undefined after an abort. */
  async #next(
    options: ConsumeOptions & { readonly signal: AbortSignal },
    { poller, leftMs, bounds }: NextRequest,
    before: Page | undefined,
  ): Promise<Page | undefined> {
    const { signal } = options;
    if (signal.aborted) return undefined;
    try {
      // Retry indefinitely only after a first response, because until then the URL may be wrong.
      if (before === undefined)
        return await loadTracked(this.#tools.load, this.#query(options, before), signal);
      // The request after a page of messages commits it, so it is never delayed.
      if (before.count !== 0) poller.reset();
      else if (before.isUpToDate) await poller.sleep(signal, leftMs);
      const waitSeconds = poller.waitSeconds(Math.min(Math.ceil(leftMs / 1_000), WAIT_SECONDS_MAX));
      const query = { ...this.#query(options, before), ...bounds, waitSeconds };
      const { transport, retrying } = this.#tools;
      return await retried(lasting(retrying, signal), signal, () =>
        loadPage(transport, query, signal),
      );
    } catch (error) {
      if (signal.aborted) return undefined;
      throw error;
    }
  }

  #query(options: ConsumeOptions, before: Page | undefined): PageQuery {
    const { stream, name } = this.#options;
    const query = firstQuery({ ...options, stream, consumer: name });
    return {
      ...query,
      limit: options.pageMessages,
      streamId: before?.streamId,
      sourceId: before?.sourceId,
      commit: before?.cursor,
    };
  }

  async #request(
    method: 'GET' | 'PUT' | 'POST',
    path: string,
    { body, sourceId }: { readonly body?: object; readonly sourceId?: string | undefined } = {},
  ): Promise<ConsumerInfo> {
    const { retrying, signal } = this.#tools;
    const send = jsonRequest(this.#tools, { method, path, headers: sourceHeader(sourceId) }, body);
    const text = new TextDecoder().decode(await retried(retrying, signal, () => send(signal)));
    const next = integer(/"next":([0-9]+)[,}]/.exec(text)?.[1], 'next');
    const info: ConsumerInfo = decodedAnswer('the body', () => JSON.parse(text));
    return { ...info, next };
  }
}

function idleMsOf({ stopWhenIdle = false }: ConsumeOptions): number {
  if (stopWhenIdle === false) return Number.POSITIVE_INFINITY;
  return stopWhenIdle === true ? 0 : parseMs('stopWhenIdle', stopWhenIdle);
}
