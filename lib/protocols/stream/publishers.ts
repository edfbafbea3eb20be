/**
 * The publishers of one connection. Each has one append in flight, and entries that arrive meanwhile form the next. An
 * entry is confirmed once it is durable (SPEC RS8, RS9).
 */
import { permits } from '../../core/access/permission.ts';
import {
  type PublisherName,
  parsePublisherName,
  type StreamId,
  type StreamName,
} from '../../core/log/ids.ts';
import { MESSAGES_PER_REQUEST_MAX, REQUEST_BYTES_MAX } from '../../core/log/limits.ts';
import { quote } from '../../core/quote.ts';
import { BatchBuilder } from '../../services/publish/batch-builder.ts';
import { publishMessages } from '../../services/publish/publish-messages.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { loadStream } from '../../services/streams/load-stream.ts';
import { recordBytes, type WireRecord } from '../../wire/record.ts';
import { type Entry, messagesOf, type PublishingId, readEntry } from './codec/entries.ts';
import { FieldReader } from './codec/frames.ts';
import { CODE, clientError, KEY, StreamError } from './codec/protocol.ts';
import { authorizedStream, type ConnectionContext, type Request, validName } from './context.ts';
import { toRecord } from './incoming-message.ts';

/** The memory of a waiting message, beyond its bytes. */
const MESSAGE_BYTES = 128;
/** The high half of 2^53 - 1. */
const ID_HIGH_MAX = 2 ** 21 - 1;
/** One entry can cause these rejections. */
const ENTRY_ERRORS: readonly string[] = [
  'invalid_request',
  'message_too_large',
  'too_many_messages',
];
const UNPARSED = { isJson: false };

interface Target {
  readonly id: number;
  readonly stream: StreamName;
  readonly streamId: StreamId;
  readonly name: PublisherName | undefined;
}

export class Publishers {
  readonly #context: ConnectionContext;
  /** An ended publisher stays until its id is reused, so that its last confirms cannot reach its successor. */
  readonly #byId = new Map<number, Publisher>();

  constructor(context: ConnectionContext) {
    this.#context = context;
  }

  get streams(): Set<StreamName> {
    return new Set(this.#open.map(({ target }) => target.stream));
  }

  get #open(): Publisher[] {
    return [...this.#byId.values()].filter(({ isEnded }) => !isEnded);
  }

  async declare({ fields, reply }: Request): Promise<void> {
    const { components, login } = this.#context;
    const id = fields.uint(1);
    const reference = fields.text();
    const stream = authorizedStream(login.principal, 'write', fields.text());
    const name = reference ? validName('publisher', parsePublisherName(reference)) : undefined;
    const isRival = ({ target }: Publisher) =>
      target.id === id || (name !== undefined && target.name === name && target.stream === stream);
    if (this.#open.some(isRival))
      throw new StreamError(
        'preconditionFailed',
        `the connection already has a publisher with the id ${id}, or with the name ${quote(reference)} on ${quote(stream)}`,
      );
    await Promise.all([...this.#byId.values()].filter(isRival).map((ended) => ended.flush()));
    const { streamId } = await loadStream(components, stream);
    this.#byId.set(id, new Publisher(this.#context, { id, stream, streamId, name }));
    reply();
  }

  async delete({ fields, reply }: Request): Promise<void> {
    const publisher = this.#byId.get(fields.uint(1));
    if (!publisher || publisher.isEnded) throw new StreamError('noPublisher', 'unknown publisher');
    publisher.isEnded = true;
    await publisher.flush();
    reply();
  }

  async querySequence({ fields, reply }: Request): Promise<void> {
    const { components, login } = this.#context;
    const name = parsePublisherName(fields.text());
    const text = fields.text();
    const grant = permits(login.principal, 'write', text) ? 'write' : 'read';
    const { streamId } = await loadStream(
      components,
      authorizedStream(login.principal, grant, text),
    );
    const record =
      name.kind === 'ok' ? await components.log.publisher(streamId, name.name) : undefined;
    reply((response) => response.int64(record?.highestId ?? 0));
  }

  /** `frame` starts at the publisher's id. */
  publish(frame: Buffer, version: number): void {
    const fields = new FieldReader(frame);
    const id = fields.uint(1);
    const entries = fields.list(() => readEntry(fields, version), frame.length);
    const publisher = this.#byId.get(id);
    if (publisher && !publisher.isEnded) publisher.add(entries);
    else sendErrors(this.#context, { id, code: CODE.noPublisher }, entries);
  }

  drop(stream: StreamName): void {
    for (const publisher of this.#open) publisher.isEnded = publisher.target.stream === stream;
  }

  async flush(): Promise<void> {
    await Promise.all([...this.#byId.values()].map((publisher) => publisher.flush()));
  }
}

interface Unpacked extends PublishingId {
  readonly records: readonly WireRecord[];
  readonly bytes: number;
}

class Publisher {
  readonly target: Target;
  isEnded = false;
  readonly #context: ConnectionContext;
  #waiting: Entry[] = [];
  #running: Promise<void> | undefined;
  #hasFailed = false;

  constructor(context: ConnectionContext, target: Target) {
    this.#context = context;
    this.target = target;
  }

  add(entries: readonly Entry[]): void {
    this.#context.transport.addBacklog(backlogOf(entries));
    for (const entry of entries) this.#waiting.push(entry);
    this.#running ??= this.#run();
  }

  async flush(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    const { takeTurn, transport, fail, inputBudget } = this.#context;
    do {
      await takeTurn();
      const entries = this.#takeBatch();
      const bytes = backlogOf(entries);
      try {
        if (!this.#hasFailed)
          await inputBudget.admit(bytes, async () => this.#publish(await this.#unpack(entries)));
      } catch (error) {
        // If a later batch were stored, its ids would make the retry of this one look like a duplicate.
        this.#hasFailed = true;
        fail(error, 'publish');
      }
      transport.addBacklog(-bytes);
    } while (this.#waiting.length > 0);
    this.#running = undefined;
  }

  #takeBatch(): Entry[] {
    let bytes = 0;
    let messages = 0;
    const end = this.#waiting.findIndex(({ plainBytes, count, filterValue }) => {
      bytes += plainBytes + count * filterValue.length;
      messages += Math.max(count, 1);
      return bytes > REQUEST_BYTES_MAX || messages > MESSAGES_PER_REQUEST_MAX;
    });
    return this.#waiting.splice(0, end < 0 ? this.#waiting.length : Math.max(end, 1));
  }

  /** Answers the entries that are invalid, and returns the others. */
  async #unpack(entries: readonly Entry[]): Promise<Unpacked[]> {
    const unpacked: Unpacked[] = [];
    for (const entry of entries) {
      const { idHigh, idLow, filterValue, codec } = entry;
      if (codec) await this.#context.takeTurn();
      try {
        if (this.target.name !== undefined && idHigh > ID_HIGH_MAX) throw idTooHigh();
        const { records, bytes } = recordsOf(messagesOf(entry), filterValue);
        unpacked.push({ idHigh, idLow, records, bytes });
      } catch (error) {
        if (!(error instanceof StreamError)) throw error;
        this.#refuse([entry], error);
      }
    }
    return unpacked;
  }

  /** Halves a rejected batch. This satisfies per-request limits, and isolates an invalid entry. */
  async #publish(entries: readonly Unpacked[]): Promise<void> {
    const isLarge = entries.reduce((sum, { bytes }) => sum + bytes, 0) > REQUEST_BYTES_MAX;
    try {
      if (!isLarge || entries.length === 1) return await this.#store(entries);
    } catch (error) {
      if (!(error instanceof LogError) || !clientError(error) || error.sideEffects !== 'none')
        throw error;
      if (entries.length === 1 || !ENTRY_ERRORS.includes(error.code))
        return this.#refuse(entries, error);
    }
    await this.#context.takeTurn();
    await this.#publish(entries.slice(0, entries.length >> 1));
    await this.#publish(entries.slice(entries.length >> 1));
  }

  async #store(entries: readonly Unpacked[]): Promise<void> {
    const { components, transport } = this.#context;
    const { id, stream, streamId: ifStreamId, name } = this.target;
    const builder = new BatchBuilder();
    let isEmpty = true;
    const ids: number[] = [];
    for (const entry of entries) {
      const publishingId = entry.idHigh * 2 ** 32 + entry.idLow;
      if (name !== undefined && publishingId <= (ids.at(-1) ?? -1)) continue;
      for (const record of entry.records) {
        builder.addRecord(record, 'entry', UNPARSED);
        isEmpty = false;
        if (name !== undefined) ids.push(publishingId);
      }
    }
    if (!isEmpty) {
      const { batch } = builder.finish();
      const publisher = name === undefined ? undefined : { name, ids };
      await publishMessages(components, { stream, ifStreamId, batch, publisher, create: false });
    }
    if (entries.length === 0) return;
    transport.send(KEY.publishConfirm, (fields) =>
      fields
        .uint(1, id)
        .list(entries, ({ idHigh, idLow }) => fields.uint(4, idHigh).uint(4, idLow)),
    );
  }

  #refuse(entries: readonly PublishingId[], error: unknown): void {
    const { code } = this.#context.reportOnce(error, 'publish');
    sendErrors(this.#context, { id: this.target.id, code }, entries);
    if (code === CODE.noStream && !this.isEnded) this.#context.dropStream(this.target.stream);
  }
}

/** Readable fields and a shared filter value can make a sub-entry batch many times larger. */
function recordsOf(
  messages: readonly Buffer[],
  filterValue: string,
): Pick<Unpacked, 'records' | 'bytes'> {
  let bytes = 0;
  const records = messages.map((message) => {
    const record = toRecord(message, filterValue);
    bytes += recordBytes(record);
    if (bytes <= REQUEST_BYTES_MAX) return record;
    throw new StreamError(
      'preconditionFailed',
      `a sub-entry batch exceeds ${REQUEST_BYTES_MAX} bytes with its readable fields; lower the sub-entry size`,
    );
  });
  return { records, bytes };
}

function backlogOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const { data, plainBytes, count, filterValue } of entries)
    bytes +=
      Math.max(data.length, plainBytes) + (count || 1) * (MESSAGE_BYTES + filterValue.length);
  return bytes;
}

function idTooHigh(): StreamError {
  return new StreamError(
    'preconditionFailed',
    'the publishing id of a named publisher must not exceed 2^53 - 1; use a counter or microseconds',
  );
}

function sendErrors(
  { transport }: ConnectionContext,
  { id, code }: { readonly id: number; readonly code: number },
  entries: readonly PublishingId[],
): void {
  transport.send(KEY.publishError, (fields) =>
    fields
      .uint(1, id)
      .list(entries, ({ idHigh, idLow }) => fields.uint(4, idHigh).uint(4, idLow).uint(2, code)),
  );
}
