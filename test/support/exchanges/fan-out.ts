/** The exchange `wide` with many queues, and the two ways of reaching them without a publisher. */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { NO_ARGUMENTS } from '../../../lib/core/exchanges/binding.ts';
import { bindExchange } from '../../../lib/services/exchanges/bindings.ts';
import { declareExchange } from '../../../lib/services/exchanges/exchanges.ts';
import { publishToExchange } from '../../../lib/services/exchanges/publish-to-exchange.ts';
import {
  QUEUE_REJECTIONS,
  receiveFromQueue,
  settleInQueue,
} from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { decodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { batchOf } from '../batches.ts';

const principal = ANYONE;
const takeTurn = async () => {};
const { signal } = new AbortController();

/** Returns the names of the queues, in the order that a fan-out reaches them. */
export async function declareFanOut(components, count: number): Promise<string[]> {
  const settings = { type: 'fanout', internal: false, autoDelete: false, delayed: 'setting' };
  await declareExchange(components, 'wide', { principal, settings });
  await declareQueue(components, 'source', {
    principal,
    settings: { dead_letter_exchange: 'wide' },
  });
  const bound = [];
  for (let at = 0; at < count; at++) bound.push(await bindQueue(components, `w${at}`));
  return bound.sort((a, b) => (a.id < b.id ? -1 : 1)).map(({ name }) => name);
}

export async function bindQueue(components, name: string) {
  await declareQueue(components, name, { principal, settings: {} });
  const ends = { principal, source: 'wide', destination: { kind: 'queue', name } };
  return (await bindExchange(components, { ...ends, routingKey: '', arguments: NO_ARGUMENTS }))
    .binding.destination;
}

/** The messages are due after a second. */
export function delayWide(components, ...texts: string[]) {
  const delay = { kind: 'after', ms: 1_000 };
  const delayed = texts.map((_, index) => ({ index, field: 'delay_ms', delay }));
  return publishToExchange(components, {
    exchange: 'wide',
    principal,
    batch: batchOf(...texts),
    delayed,
    takeTurn,
  });
}

export function publishToSource(components, ...texts: string[]) {
  return publishToQueue(components, { queue: 'source', principal, batch: batchOf(...texts) });
}

export async function rejectFromSource(components, max: number) {
  const request = { queue: 'source', max, bytesMax: 1 << 20, waitMs: 0, takeTurn };
  const { delivered } = await receiveFromQueue(components, request, signal);
  if (delivered === undefined) return;
  const rejection = QUEUE_REJECTIONS.deadLetter;
  await settleInQueue(components, 'source', {
    claim: delivered.token,
    selection: { kind: 'all' },
    rejection,
  });
}

export async function killWide(components, ...texts: string[]) {
  await publishToSource(components, ...texts);
  await rejectFromSource(components, texts.length);
}

/** Everything that was appended to the queue. */
export async function storedTexts({ log }, name: string): Promise<string[]> {
  const { streamId, next } = await log.tail(name);
  const texts = [];
  while (texts.length < next) {
    const chunks = await log.readChunks({
      streamId,
      from: texts.length,
      end: next,
      bytesMax: 1 << 20,
    });
    texts.push(...chunks.flatMap(decodeBatch).map(({ body }) => Buffer.from(body).toString()));
  }
  return texts;
}
