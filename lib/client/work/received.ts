/** Decodes the response to a group receive (SPEC S2, S9). */
import { scanElements } from '../../wire/json-text.ts';
import { type Gap, integer, parseGap } from '../read/page.ts';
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

export class DeliveredMessage<Payload = unknown> extends Message<Payload> {
  /** The delivery attempt, from 1. */
  readonly attempt: number;
  /** How often the message was nacked with a delay, which is not a failure. */
  readonly delays: number;
  /** Set for super streams. */
  readonly partition: number | undefined;

  /** The `sourceId` is outside the message's fields. In a push call so is the `partition`, and in one format the `body`. */
  constructor(
    source: Uint8Array,
    fields: Members,
    {
      sourceId,
      partition,
      body,
    }: {
      readonly sourceId?: string | undefined;
      readonly partition?: number | undefined;
      readonly body?: Uint8Array;
    } = {},
  ) {
    super(
      { ...placeOf(source, fields), sourceId },
      { ...recordOf(source, fields), ...(body && { body }) },
    );
    const count = (name: string) => {
      const text = textOf(source, fields.get(name));
      return text === undefined ? undefined : integer(text, name);
    };
    this.attempt = count('attempt') ?? 1;
    this.delays = count('delays') ?? 0;
    this.partition = partition ?? count('partition');
  }

  get redelivered(): boolean {
    return this.attempt > 1 || this.delays > 0;
  }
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
export function decodeReceived(bytes: Uint8Array): Received {
  return decodedAnswer('the body', () => {
    const fields = membersOf(bytes, 0);
    const messages = deliveredIn(bytes, fields, 'poll_after_ms');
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

/** The absence of the response's last field means truncation. */
export function deliveredIn(
  bytes: Uint8Array,
  fields: Members,
  lastField: string,
): readonly DeliveredMessage[] {
  const messages = fields.get('messages');
  if (messages === undefined || !fields.has(lastField)) throw badAnswer('the body is truncated');
  const sourceId = stringOf(bytes, fields.get('source_id'));
  return scanElements(bytes, messages.start).map(
    ({ start }) => new DeliveredMessage(bytes, membersOf(bytes, start), { sourceId }),
  );
}
