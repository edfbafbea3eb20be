/** Maps MQTT messages and client records to stored ones and back, and stores the retained ones (SPEC MT1, MT12). */
import { unattendedDeaths } from '../../core/dead-letters/deaths.ts';
import type { ClientRecord, Qos, Will } from '../../core/mqtt/client-record.ts';
import { FilterTrie, isTopic, rangeOf, swapSeparators } from '../../core/mqtt/topics.ts';
import type { MqttItem } from '../../ports/mqtt-items.ts';
import type { WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import type { KeyedMutex } from '../shared/keyed-mutex.ts';
import { parsePart } from '../shared/record-headers.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';

/** A retained message is one item of the table, which holds 400 KB. */
export const RETAINED_BYTES_MAX = 256 * 1024;

/** RabbitMQ's name. A message without it has QoS 1. */
const QOS_HEADER = 'x-mqtt-publish-qos';
const QOS_0 = Buffer.from(JSON.stringify({ [QOS_HEADER]: 0 }));

export interface Message {
  readonly topic: string;
  readonly payload: Uint8Array;
  readonly qos: Qos;
  readonly retain: boolean;
  /** The publisher's, which a repeat has too. */
  readonly packetId?: number | undefined;
}

export interface LoggedMessage extends Message {
  /** In the log, or in the queue that it was read from. */
  readonly offset: number;
  readonly record: WireRecord;
  /** The session queues that it was dead-lettered from. */
  readonly diedIn: readonly string[] | undefined;
}

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

function isText(bytes: Uint8Array): boolean {
  return !decoder.decode(bytes).includes('\ufffd');
}

/** Text is labelled, so that HTTP readers need not decode base64. */
export function toRecord({ topic, payload, qos }: Message): WireRecord {
  return {
    body: payload,
    contentType: isText(payload) ? 'text/plain; charset=utf-8' : 'application/octet-stream',
    routingKey: Buffer.from(swapSeparators(topic)),
    ...(qos === 0 && { headers: QOS_0 }),
  };
}

/** Undefined if the routing key is no topic, which other protocols can cause. */
export function topicOf({ routingKey }: WireRecord): string | undefined {
  const topic = swapSeparators(decoder.decode(routingKey));
  return isTopic(topic) ? topic : undefined;
}

/** Copies the record, so that a waiting message does not keep its whole page in memory. */
export function toMessage(offset: number, stored: WireRecord, topic: string): LoggedMessage {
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
  const { [QOS_HEADER]: stated, 'x-death': deaths } = parsePart(isPlain ? undefined : headers);
  const qos = (headers && isPlain) || stated === 0 ? 0 : 1;
  const diedIn = Array.isArray(deaths)
    ? unattendedDeaths(deaths).flatMap(({ queue }) => (/^mqtt[.-]/.test(queue) ? queue : []))
    : undefined;
  return { topic, payload: record.body, qos, retain: false, offset, record, diedIn };
}

/** Without the limit of two deaths, n sessions would pass each other n! copies (SPEC MT19). */
export function isCycle({ diedIn }: LoggedMessage, queue: string | undefined): boolean {
  return !!diedIn && !!queue && (diedIn.length > 1 || diedIn.includes(queue));
}

export function recordOf({ value }: MqttItem): ClientRecord {
  return JSON.parse(decoder.decode(value));
}

export function toWill({ payload, ...rest }: Message): Will {
  return { ...rest, base64: Buffer.from(payload).toString('base64') };
}

export function fromWill({ base64, ...rest }: Will): Message {
  return { ...rest, payload: Buffer.from(base64, 'base64') };
}

/**
 * Call before the messages enter the log. A subscriber that starts after them in the log then finds them here.
 * An empty payload deletes the topic's message.
 */
export async function saveRetained(
  { mqtt, random }: Components,
  messages: readonly Message[],
  topics: KeyedMutex,
): Promise<void> {
  const latest = new Map(messages.filter(({ retain }) => retain).map((one) => [one.topic, one]));
  await inWaves([...latest], ([key, { payload, qos }]) =>
    topics.run(key, () =>
      retryOnConflict('retained message', async () => {
        const expected = (await mqtt.load('retained', key))?.tag;
        const value = Buffer.concat([Buffer.of(qos), payload]);
        const next = payload.length > 0 ? { tag: random.hex128(), value } : undefined;
        return (await mqtt.swap({ kind: 'retained', key, expected, next })) || undefined;
      }),
    ),
  );
}

/** Yields a page at a time. */
export async function* readRetained(
  { mqtt }: Components,
  filter: string,
): AsyncGenerator<Message[]> {
  const trie = new FilterTrie<true, true>();
  trie.set(filter, true, true);
  let page: string | undefined;
  do {
    const { items, next } = await mqtt.list('retained', { range: rangeOf(filter), page });
    yield items
      .filter(({ key }) => trie.match(key).length > 0)
      .map(({ key, value }) => ({
        topic: key,
        payload: value.subarray(1),
        qos: value[0] ? 1 : 0,
        retain: true,
      }));
    page = next;
  } while (page !== undefined);
}
