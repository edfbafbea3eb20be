/** The log that all MQTT sessions share: a hidden stream that is bound to the exchange (SPEC MT2, MT3). */
import { ANYONE } from '../../core/access/permission.ts';
import { NO_ARGUMENTS } from '../../core/exchanges/binding.ts';
import { MQTT_STREAM, offset, type StreamId } from '../../core/log/ids.ts';
import {
  LIST_LIMIT_MAX,
  MESSAGES_PER_REQUEST_MAX,
  REQUEST_BYTES_MAX,
} from '../../core/log/limits.ts';
import { MQTT_EXCHANGE } from '../../core/mqtt/topics.ts';
import { recordBytes, type WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { bindExchange } from '../exchanges/bindings.ts';
import { declareExchange } from '../exchanges/exchanges.ts';
import { type ExchangeResult, publishToExchange } from '../exchanges/publish-to-exchange.ts';
import { type ReadPage, readPage } from '../read/read-page.ts';
import { KeyedMutex } from '../shared/keyed-mutex.ts';
import { isMissing, LogError } from '../shared/log-error.ts';
import { encodeBatch } from '../shared/record-headers.ts';
import { requireLayout } from '../shared/require-layout.ts';
import { changeStream } from '../streams/change-stream.ts';
import { declareStream } from '../streams/declare-stream.ts';
import { loadStream } from '../streams/load-stream.ts';
import { type Message, saveRetained, toRecord } from './messages.ts';

/** Marks a record whose body is the id of a client that has moved to another server. */
export const TAKEOVER_TYPE = 'application/vnd.varve.takeover';

const RETENTION_MS_MIN = 3_600_000;

export interface LogDependencies {
  readonly components: Components;
  takeTurn(): Promise<void>;
}

interface Request extends PromiseWithResolvers<void> {
  readonly messages: readonly Message[];
  readonly records: readonly WireRecord[];
}

export async function openLog(dependencies: LogDependencies, expiryMs: number): Promise<SharedLog> {
  const { components } = dependencies;
  await requireLayout(components, 7, '--mqtt-port');
  await declareStream(components, MQTT_STREAM, undefined);
  const log = new SharedLog(dependencies, (await loadStream(components, MQTT_STREAM)).streamId);
  await log.retain(expiryMs);
  await log.bind();
  return log;
}

export class SharedLog {
  readonly streamId: StreamId;
  readonly #dependencies: LogDependencies;
  readonly #waiting: Request[] = [];
  readonly #topics = new KeyedMutex();
  #isPublishing = false;

  constructor(dependencies: LogDependencies, streamId: StreamId) {
    this.#dependencies = dependencies;
    this.streamId = streamId;
  }

  /**
   * The log keeps its messages for as long as a session that no server tends can be resumed, and a multiple of that
   * while a watermark is behind (SPEC MT18).
   */
  async retain(expiryMs: number): Promise<void> {
    const { components } = this.#dependencies;
    const { next: end, settings: current } = await loadStream(components, MQTT_STREAM);
    const all = { prefix: '', startAfter: '', limit: LIST_LIMIT_MAX };
    const marks = await components.consumers.list(this.streamId, all);
    const from = Math.min(...marks.map(({ stored }) => stored.next));
    const [oldest] = from < end ? (await this.read(from, { limit: 1, bytesMax: 1 })).chunks : [];
    const ageMs = oldest ? Math.max(components.clock.nowMs() - oldest.timeMs, 0) : 0;
    const stepMs = Math.max(expiryMs, RETENTION_MS_MIN);
    const max_age = stepMs * (1 + Math.round(ageMs / stepMs));
    const settings = { max_age, storage_class: 'express' } as const;
    if (current.max_age !== max_age)
      await changeStream(components, MQTT_STREAM, { settings, reset: [] });
  }

  /** Also restores a deleted exchange. */
  async bind(): Promise<void> {
    const { components } = this.#dependencies;
    const existing = await components.exchanges.load(MQTT_EXCHANGE);
    const settings = { type: 'topic', internal: false, autoDelete: false } as const;
    if (!existing)
      await declareExchange(components, MQTT_EXCHANGE, { principal: ANYONE, settings });
    else if (
      existing.settings.type !== 'topic' ||
      existing.settings.internal ||
      existing.settings.delayed
    )
      throw new LogError(`MQTT needs ${MQTT_EXCHANGE} to be a plain topic exchange; delete it`, {
        code: 'settings_mismatch',
      });
    await bindExchange(components, {
      principal: ANYONE,
      source: MQTT_EXCHANGE,
      destination: { kind: 'stream', name: MQTT_STREAM },
      routingKey: '#',
      arguments: NO_ARGUMENTS,
    });
  }

  async end(): Promise<number> {
    return (await loadStream(this.#dependencies.components, MQTT_STREAM)).next;
  }

  read(
    from: number,
    bounds: { readonly limit: number; readonly bytesMax: number },
  ): Promise<ReadPage> {
    return readPage(this.#dependencies.components.log, {
      ...bounds,
      stream: MQTT_STREAM,
      streamId: this.streamId,
      from: offset(from),
      firstBytesMax: Number.POSITIVE_INFINITY,
    });
  }

  /**
   * Resolves once every destination has stored the messages, which the caller has authorized and checked for size.
   * The publishes of all connections share one request at a time.
   */
  async publish(messages: readonly Message[]): Promise<void> {
    if (messages.some(({ retain }) => retain))
      await saveRetained(this.#dependencies.components, messages, this.#topics);
    const request = { ...Promise.withResolvers<void>(), messages, records: messages.map(toRecord) };
    this.#waiting.push(request);
    if (!this.#isPublishing) void this.#publishAll();
    await request.promise;
  }

  async announceTakeover(clientId: string): Promise<void> {
    const { appends, clock } = this.#dependencies.components;
    await appends.submit({
      stream: MQTT_STREAM,
      ifStreamId: this.streamId,
      batch: encodeBatch([{ body: Buffer.from(clientId), contentType: TAKEOVER_TYPE }], true),
      timeMs: clock.nowMs(),
    });
  }

  async #publishAll(): Promise<void> {
    this.#isPublishing = true;
    while (this.#waiting.length > 0) {
      await this.#dependencies.takeTurn();
      const requests = this.#takeRequests();
      try {
        this.#respond(requests, await this.#store(requests.flatMap(({ records }) => records)));
      } catch (error) {
        for (const { reject } of requests) reject(error);
      }
    }
    this.#isPublishing = false;
  }

  #takeRequests(): Request[] {
    let [count, bytes] = [0, 0];
    const end = this.#waiting.findIndex(({ records }, index) => {
      count += records.length;
      for (const record of records) bytes += recordBytes(record);
      return index > 0 && (count > MESSAGES_PER_REQUEST_MAX || bytes > REQUEST_BYTES_MAX);
    });
    return this.#waiting.splice(0, end < 0 ? this.#waiting.length : end);
  }

  async #store(records: readonly WireRecord[]): Promise<ExchangeResult> {
    const { components, takeTurn } = this.#dependencies;
    const result = await publishToExchange(components, {
      exchange: MQTT_EXCHANGE,
      principal: ANYONE,
      batch: encodeBatch(records, true),
      storesPrefix: true,
      followsBrokers: true,
      takeTurn,
    }).catch((error) => {
      if (!isMissing(error)) throw error;
    });
    if (result?.destinations.some(({ destination }) => destination.id === this.streamId))
      return result;
    await this.bind();
    throw new LogError(`${MQTT_EXCHANGE} was deleted and has been declared again`, {
      code: 'exchange_not_found',
    });
  }

  #respond(requests: readonly Request[], { destinations, undelivered }: ExchangeResult): void {
    const { dropped } = this.#dependencies.components.metrics;
    const errors = destinations.flatMap(({ outcome }) => {
      if (outcome.kind === 'failed') return [outcome.error];
      return outcome.kind === 'rejected' && outcome.reason.code !== 'queue_full'
        ? [outcome.reason]
        : [];
    });
    let index = 0;
    for (const { messages, resolve, reject } of requests) {
      const missed = messages.filter(() => undelivered.has(index++));
      if (missed.length > 0 && errors.length > 0) reject(errors[0]);
      else if (missed.some(({ qos }) => qos > 0))
        reject(new LogError(`a queue bound to ${MQTT_EXCHANGE} is full`, { code: 'queue_full' }));
      else {
        dropped.queue_full.add(missed.length);
        resolve();
      }
    }
  }
}
