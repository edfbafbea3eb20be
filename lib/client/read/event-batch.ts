/** Decodes the JSON of a `batch` event. */
import { scanElements } from '../../wire/json-text.ts';
import { badAnswer } from '../shared/client-error.ts';
import { Message } from '../shared/message.ts';
import { decodedAnswer, membersOf, placeOf, recordOf, textOf } from '../shared/message-object.ts';
import { integer } from './page.ts';

export interface EventBatch {
  readonly messages: readonly Message[];
  /** The offset to resume from. */
  readonly next: number;
}

/** `{"messages":[…],"next":4,"tail":4}` */
export function decodeEventBatch(data: Uint8Array, sourceId?: string): EventBatch {
  return decodedAnswer('a batch event', () => {
    const fields = membersOf(data, 0);
    const messages = fields.get('messages');
    if (messages === undefined) throw badAnswer('a batch event has no messages');
    return {
      messages: scanElements(data, messages.start).map(({ start }) => {
        const message = membersOf(data, start);
        return new Message({ ...placeOf(data, message), sourceId }, recordOf(data, message));
      }),
      next: integer(textOf(data, fields.get('next')), 'next'),
    };
  });
}
