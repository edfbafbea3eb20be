/** Decodes the response to a group receive (SPEC S2, S9, S55). */
import { type ClaimCounts, splitClaim } from '../../wire/binary-claim.ts';
import { decodeFrames } from '../../wire/frame.ts';
import { scanElements } from '../../wire/json-text.ts';
import { decodeRecord, type WireRecord } from '../../wire/record.ts';
import { VarintReader } from '../../wire/varint.ts';
import { type Gap, integer, parseGap, wellFormed } from '../read/page.ts';
import { badAnswer } from '../shared/client-error.ts';
import { Message } from '../shared/message.ts';
import {
  decodedAnswer,
  type Members,
  membersOf,
  placeOf,
  recordOf,
  stringOf,
  textOf,
} from '../shared/message-object.ts';

/** The values that all messages of one batch share. */
interface Origin {
  readonly sourceId?: string | undefined;
  readonly partition?: number | undefined;
}

interface Delivery extends Origin {
  readonly offset: number;
  readonly timestamp: number;
  readonly attempt?: number | undefined;
  readonly delays?: number | undefined;
}

export class DeliveredMessage<Payload = unknown> extends Message<Payload> {
  /** The delivery attempt, from 1. */
  readonly attempt: number;
  /** How often the message was nacked with a delay, which is not a failure. */
  readonly delays: number;
  /** Set for super streams. */
  readonly partition: number | undefined;

  constructor(delivery: Delivery, record: WireRecord) {
    super(delivery, record);
    this.attempt = delivery.attempt ?? 1;
    this.delays = delivery.delays ?? 0;
    this.partition = delivery.partition;
  }

  get redelivered(): boolean {
    return this.attempt > 1 || this.delays > 0;
  }
}

/** Decodes a message of the API's JSON. */
export function deliveredOf(source: Uint8Array, fields: Members, origin: Origin): DeliveredMessage {
  return new DeliveredMessage(deliveryOf(source, fields, origin), recordOf(source, fields));
}

/** In a push call, the `partition` is outside the message's fields. */
export function deliveryOf(
  source: Uint8Array,
  fields: Members,
  { sourceId, partition }: Origin,
): Delivery {
  return {
    ...placeOf(source, fields),
    sourceId,
    attempt: countOf(source, fields, 'attempt'),
    delays: countOf(source, fields, 'delays'),
    partition: partition ?? countOf(source, fields, 'partition'),
  };
}

function countOf(source: Uint8Array, fields: Members, name: string): number | undefined {
  const text = textOf(source, fields.get(name));
  return text === undefined ? undefined : integer(text, name);
}

export interface Received {
  /** The claim token; undefined when no message was available. */
  readonly token: string | undefined;
  readonly messages: readonly DeliveredMessage[];
  /** Messages that were dropped before any member got them. */
  readonly gap: Gap | undefined;
  /** The service advises a pause. False after a wait, and when a filter has more messages to scan. */
  readonly isIdle?: boolean;
  /** Set for a claim of an ordered group. */
  readonly ordering?: string | undefined;
  /** Set for a claim of a single-active source. */
  readonly isSingleActive?: true;
  /** Messages wait for the rate of their key, and the first can go after this time. */
  readonly turnAfterMs?: number;
}

/** `{"claim":"…","deadline":…,"member":"…","messages":[…],"committed":4,"poll_after_ms":0}` */
export function decodeReceived(response: Uint8Array): Received {
  const { json: bytes, frames } = splitClaim(response);
  return decodedAnswer('the body', () => {
    const fields = membersOf(bytes, 0);
    const messages = frames
      ? wellFormed(() => framedIn(bytes, fields, frames))
      : deliveredIn(bytes, fields, 'poll_after_ms');
    const claim = fields.get('claim');
    const gap = textOf(bytes, fields.get('gap'));
    const turnAfterMs = Number(textOf(bytes, fields.get('turn_after_ms')));
    return {
      ...(turnAfterMs > 0 && { turnAfterMs }),
      token: textOf(bytes, claim) === 'null' ? undefined : stringOf(bytes, claim),
      messages,
      gap: gap === undefined ? undefined : parseGap(gap),
      isIdle: Number(textOf(bytes, fields.get('poll_after_ms'))) > 0,
      ordering: stringOf(bytes, fields.get('ordering')),
      ...(textOf(bytes, fields.get('single_active')) === 'true' && { isSingleActive: true }),
    };
  });
}

function framedIn(
  json: Uint8Array,
  fields: Members,
  frames: Uint8Array,
): readonly DeliveredMessage[] {
  const sourceId = stringOf(json, fields.get('source_id'));
  const partition = countOf(json, fields, 'partition');
  const redeliveries: ClaimCounts['redeliveries'] = JSON.parse(
    textOf(json, fields.get('redeliveries')) ?? '',
  );
  const again = new Map(redeliveries.map((one) => [one.offset, one]));
  const messages: DeliveredMessage[] = [];
  for (const { position, count, records } of decodeFrames(frames)) {
    if (position === undefined) throw badAnswer('a frame has no position');
    const { base, timestampMs: timestamp } = position;
    const reader = new VarintReader(records);
    for (let offset = base; offset < base + count; offset++) {
      const { attempt, delays } = again.get(offset) ?? {};
      const delivery = { offset, timestamp, sourceId, partition, attempt, delays };
      messages.push(new DeliveredMessage(delivery, decodeRecord(reader)));
    }
  }
  if (messages.length !== countOf(json, fields, 'count')) throw badAnswer('the body is truncated');
  return messages;
}

/** The absence of the response's last field means truncation. */
export function deliveredIn(
  bytes: Uint8Array,
  fields: Members,
  lastField: string,
): readonly DeliveredMessage[] {
  const messages = fields.get('messages');
  if (messages === undefined || !fields.has(lastField)) throw badAnswer('the body is truncated');
  const sourceId = stringOf(bytes, fields.get('source_id'));
  return scanElements(bytes, messages.start).map(({ start }) =>
    deliveredOf(bytes, membersOf(bytes, start), { sourceId }),
  );
}
