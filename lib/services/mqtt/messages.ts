/** Maps MQTT messages to stored ones and back, and stores the retained ones (SPEC MT1, MT12). */
import { unattendedDeaths } from '../../core/dead-letters/deaths.ts';
import type { Qos, Will } from '../../core/mqtt/client-record.ts';
import { FilterTrie, isTopic, rangeOf, swapSeparators } from '../../core/mqtt/topics.ts';
import { isIntact, RECORD_AT, WITH_RECORD } from '../../ports/mqtt-items.ts';
import type { SmallItem } from '../../ports/small-items.ts';
import { scanFields } from '../../wire/json-text.ts';
import { encodeRecords, type WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { deliveryProperties } from '../queues/queued-messages.ts';
import { inWaves } from '../shared/in-waves.ts';
import type { KeyedMutex } from '../shared/keyed-mutex.ts';
import { decodeBatch, parsePart } from '../shared/record-headers.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';

/** The headers for what a record has no field for. `qos` is RabbitMQ's name, and a message without it has QoS 1. */
export const HEADER = {
  qos: 'x-mqtt-publish-qos',
  retain: 'x-mqtt-retain',
  origin: 'x-mqtt-origin',
  isText: 'x-mqtt-utf8',
  names: 'x-mqtt-user-properties',
} as const;
const UNSENT: readonly string[] = ['BCC', ...Object.values(HEADER)];
export const IMPLIED_TYPE = {
  text: 'text/plain; charset=utf-8',
  binary: 'application/octet-stream',
};
const QOS_0 = Buffer.from(JSON.stringify({ [HEADER.qos]: 0 }));
/** MQTT counts whole seconds, and even a live message takes a moment. */
const LIFETIME_MS_MIN = 1_000;

export interface Message {
  readonly topic: string;
  readonly payload: Uint8Array;
  readonly qos: Qos;
  readonly retain: boolean;
  /** The publisher's, which a repeat has too. */
  readonly packetId?: number | undefined;
  /** The publisher's DUP flag. */
  readonly isRepeat?: boolean | undefined;
  /** Absent if the other fields say everything. */
  readonly record?: WireRecord | undefined;
  readonly expiresMs?: number | undefined;
}

export interface LoggedMessage extends Message {
  /** In the log, or in the queue that it was read from. */
  readonly offset: number;
  readonly record: WireRecord;
  /** The publisher's client id, if it does not want its own messages. */
  readonly origin: unknown;
  readonly wasRetained: boolean;
  /** The session queues that it was dead-lettered from. */
  readonly diedIn: readonly string[] | undefined;
}

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

function isText(bytes: Uint8Array): boolean {
  return !decoder.decode(bytes).includes('\ufffd');
}

/** Text is labelled, so that HTTP readers need not decode base64. */
export function toRecord({ topic, payload, qos, retain, record }: Message): WireRecord {
  if (record) return record;
  const headers = retain
    ? Buffer.from(JSON.stringify({ ...(qos === 0 && { [HEADER.qos]: 0 }), [HEADER.retain]: true }))
    : qos === 0 && QOS_0;
  return {
    body: payload,
    contentType: isText(payload) ? IMPLIED_TYPE.text : IMPLIED_TYPE.binary,
    routingKey: Buffer.from(swapSeparators(topic)),
    ...(headers && { headers }),
  };
}

/** A queue counts an expiration from the append, so the time in the log is deducted. */
export function toQueued({ record, expiresMs }: LoggedMessage, nowMs: number): WireRecord {
  if (expiresMs === undefined) return record;
  const leftMs = Math.min(Math.max(expiresMs - nowMs, 0), deliveryProperties(record).expirationMs);
  const properties = { ...parsePart(record.properties), expiration: String(leftMs) };
  return { ...record, properties: Buffer.from(JSON.stringify(properties)) };
}

/** Undefined if the routing key is no topic, which other protocols can cause. */
export function topicOf({ routingKey }: WireRecord): string | undefined {
  const topic = swapSeparators(decoder.decode(routingKey));
  return isTopic(topic) ? topic : undefined;
}

export type Logged = readonly [offset: number, WireRecord, timeMs: number];

/** Copies the record, so that a waiting message does not keep its whole page in memory. */
export function toMessage([offset, stored, timeMs]: Logged, topic: string): LoggedMessage {
  const { body, contentType, key, routingKey, headers, properties } = stored;
  const record = {
    body: Buffer.from(body),
    contentType,
    ...(key && { key: Buffer.from(key) }),
    ...(routingKey && { routingKey: Buffer.from(routingKey) }),
    ...(headers && { headers: Buffer.from(headers) }),
    ...(properties && { properties: Buffer.from(properties) }),
  };
  const isPlain = !headers || QOS_0.equals(headers);
  const {
    [HEADER.qos]: stated,
    [HEADER.retain]: retain,
    [HEADER.origin]: origin,
    'x-death': deaths,
  } = parsePart(isPlain ? undefined : headers);
  const qos = (headers && isPlain) || stated === 0 ? 0 : 1;
  const diedIn = Array.isArray(deaths)
    ? unattendedDeaths(deaths).flatMap(({ queue }) => (/^mqtt[.-]/.test(queue) ? queue : []))
    : undefined;
  const endMs =
    properties && timeMs + Math.max(deliveryProperties(record).expirationMs, LIFETIME_MS_MIN);
  const expiresMs = Number.isSafeInteger(endMs) ? endMs : undefined;
  return {
    topic,
    payload: record.body,
    qos,
    retain: false,
    offset,
    record,
    diedIn,
    // A reply that copies the headers of its request is no echo.
    origin: Array.isArray(origin) && origin[1] === topic ? origin[0] : undefined,
    wasRetained: retain === true,
    expiresMs,
  };
}

type Pair = [name: string, value: string];

function isPair(value: unknown): value is Pair {
  return (
    Array.isArray(value) && value.length === 2 && value.every((one) => typeof one === 'string')
  );
}

/**
 * The user properties that an MQTT publisher set, in its order, and the other headers (SPEC MT25).
 * A value that is neither a string nor a list of them becomes its JSON text.
 */
export function userPropertiesOf(headers: Uint8Array | undefined): { own: Pair[]; others: Pair[] } {
  if (!headers) return { own: [], others: [] };
  const left = new Map<unknown, IteratorObject<Pair>>();
  let names: unknown[] = [];
  for (const { name, value } of scanFields(headers, 0)) {
    const json = decoder.decode(headers.subarray(value.start, value.end));
    const values = [JSON.parse(json)].flat();
    if (name === HEADER.names) names = values;
    const areStrings = values.length > 0 && values.every((one) => typeof one === 'string');
    const pairs = (areStrings ? values : [json]).map((one): Pair => [name, one]);
    if (!UNSENT.includes(name)) left.set(name, pairs.values());
  }
  const own = names.flatMap((name) => {
    if (isPair(name)) return [name];
    const next = left.get(name)?.next();
    return next && !next.done ? [next.value] : [];
  });
  return { own, others: [...left.values()].flatMap((rest) => [...rest]) };
}

/** Without the limit of two deaths, n sessions would pass each other n! copies (SPEC MT19). */
export function isCycle({ diedIn }: LoggedMessage, queue: string | undefined): boolean {
  return !!diedIn && !!queue && (diedIn.length > 1 || diedIn.includes(queue));
}

const decodeOne = (records: Uint8Array) => decodeBatch({ records, count: 1 })[0] as WireRecord;
const toBase64 = (bytes: Uint8Array) => Buffer.from(bytes).toString('base64');

export function toWill({ topic, payload, qos, retain, record }: Message, delayMs?: number): Will {
  const metadata = record && toBase64(encodeRecords([{ ...record, body: new Uint8Array() }]));
  return {
    topic,
    qos,
    retain,
    base64: toBase64(payload),
    metadata,
    delay_ms: delayMs || undefined,
  };
}

export function fromWill({ topic, qos, retain, base64, metadata }: Will): Message {
  const payload = Buffer.from(base64, 'base64');
  const record = metadata
    ? { ...decodeOne(Buffer.from(metadata, 'base64')), body: payload }
    : undefined;
  return { topic, qos, retain, payload, record };
}

function toRetained({ qos, payload, record }: Message, nowMs: number): Uint8Array {
  if (!record) return Buffer.concat([Buffer.of(qos), payload]);
  const head = Buffer.alloc(RECORD_AT, WITH_RECORD);
  head.writeDoubleBE(nowMs, 1);
  return Buffer.concat([head, encodeRecords([record])]);
}

function fromRetained({ key: topic, value }: SmallItem): Message {
  if (value[0] !== WITH_RECORD)
    return { topic, payload: value.subarray(1), qos: value[0] ? 1 : 0, retain: true };
  const timeMs = new DataView(value.buffer, value.byteOffset).getFloat64(1);
  return { ...toMessage([0, decodeOne(value.subarray(RECORD_AT)), timeMs], topic), retain: true };
}

/**
 * Call before the messages enter the log. A subscriber that starts after them in the log then finds them here.
 * An empty payload deletes the topic's message.
 */
export async function saveRetained(
  { smallItems, random, clock }: Components,
  messages: readonly Message[],
  topics: KeyedMutex,
): Promise<void> {
  const latest = new Map(messages.filter(({ retain }) => retain).map((one) => [one.topic, one]));
  await inWaves([...latest], ([key, message]) =>
    topics.run(key, () =>
      retryOnConflict('retained message', async () => {
        const expected = (await smallItems.load('retained', key))?.tag;
        const value = toRetained(message, clock.nowMs());
        const next = message.payload.length > 0 ? { tag: random.hex128(), value } : undefined;
        return (await smallItems.swap({ kind: 'retained', key, expected, next })) || undefined;
      }),
    ),
  );
}

/** Yields a page at a time, and deletes the expired messages that it finds. Passes over damaged ones. */
export async function* readRetained(
  { smallItems, clock }: Components,
  filter: string,
): AsyncGenerator<Message[]> {
  const trie = new FilterTrie<true, true>();
  trie.set(filter, true, true);
  const isWanted = (key: string) => trie.match(key).length > 0;
  let page: string | undefined;
  do {
    const { items, next } = await smallItems.list('retained', {
      range: rangeOf(filter),
      isWanted,
      page,
    });
    const found = items
      .filter(({ key, value }) => isWanted(key) && isIntact('retained', value))
      .map((item) => ({ ...item, message: fromRetained(item) }));
    const { expired = [], live = [] } = Object.groupBy(found, ({ message: { expiresMs } }) =>
      expiresMs !== undefined && expiresMs <= clock.nowMs() ? 'expired' : 'live',
    );
    yield live.map(({ message }) => message);
    await inWaves(expired, ({ key, tag }) =>
      smallItems.swap({ kind: 'retained', key, expected: tag, next: undefined }),
    );
    page = next;
  } while (page !== undefined);
}
