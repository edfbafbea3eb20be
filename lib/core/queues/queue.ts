/** A queue is a stream of the same name, marked in its settings, with one built-in group (SPEC Q1). */
import { type GroupId, type GroupName, groupId, type MemberName } from '../groups/group.ts';
import { type StreamId, streamId } from '../log/ids.ts';

/** Reserved, so no group route can address it. */
export const QUEUE_GROUP = 'varve.queue' as GroupName;

/** Reserved, and the only member that may receive from a queue of type `mqtt`. */
export const SESSION_MEMBER = 'varve.mqtt' as MemberName;

const ID_MARK = '717565756573';
const ID_MARK_AT = 10;

/**
 * A queue's stream id carries a 48-bit mark. Bindings, routing records and delayed messages store the id, so they
 * identify a queue without a read.
 */
export function queueId(randomHex: string): StreamId {
  return streamId(
    randomHex.slice(0, ID_MARK_AT) + ID_MARK + randomHex.slice(ID_MARK_AT + ID_MARK.length),
  );
}

export function isQueueId(id: string): boolean {
  return id.startsWith(ID_MARK, ID_MARK_AT);
}

/** The kind that the API shows for a destination or a delay target. */
export function publicKind({
  kind,
  id,
}: {
  readonly kind: 'stream' | 'exchange';
  readonly id: string;
}): 'stream' | 'queue' | 'exchange' {
  return kind === 'stream' && isQueueId(id) ? 'queue' : kind;
}

/** Group and stream ids share a key space, so they must differ. */
export function queueGroupId(id: StreamId): GroupId {
  return groupId(id.split('').reverse().join(''));
}
