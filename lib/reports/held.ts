/** Finds and describes the dead message at which a group with `on_failure: hold` has stopped (SPEC S25). */
import type { Client, Delivery, Group, GroupInfo, HandlerError } from '../client/connect.ts';
import { causeText, isHeld, placeText } from './diagnosis.ts';
import { optional } from './loading.ts';

export interface HeldMessage {
  /** For a super stream, the partition's name. */
  readonly stream: string;
  readonly partition: number | undefined;
  readonly offset: number;
  /** Null if the message has none, and undefined if it cannot be read. */
  readonly key: string | null | undefined;
  readonly reason: string;
  readonly error?: HandlerError;
}

export interface DescribedGroup {
  /** The name of the stream or super stream. */
  readonly source: string;
  readonly group: Group;
  readonly info: GroupInfo;
}

export function streamOf({ source, info }: DescribedGroup, { partition }: Delivery): string {
  return info.partitions?.find((one) => one.partition === partition)?.stream ?? source;
}

/** A message that cannot be read must not hide its failure, so this never rejects. */
export async function keyAt(
  client: Client,
  stream: string,
  offset: number,
): Promise<HeldMessage['key']> {
  const messages = client.read({ stream, from: offset, limit: 1, onGap() {} });
  const [message] = await Array.fromAsync(messages).catch(() => []);
  return message?.offset === offset ? (message.key ?? null) : undefined;
}

/** The earliest one, in the first partition that has any. Takes two requests, and none unless the group is held. */
export async function firstHeld(
  client: Client,
  described: DescribedGroup,
): Promise<HeldMessage | undefined> {
  if (!isHeld(described.info)) return undefined;
  const dead = described.group.deliveries({ status: 'dead', limit: 1 });
  const [delivery] = (await optional(Array.fromAsync(dead))) ?? [];
  if (delivery === undefined) return undefined;
  const { partition, offset, reason = '', error } = delivery;
  const stream = streamOf(described, delivery);
  const key = await keyAt(client, stream, offset);
  return { stream, partition, offset, key, reason, ...(error && { error }) };
}

/** Such as `held at offset 2, key "ada": TypeError: total is undefined`. */
export function heldText(message: HeldMessage): string {
  const { key } = message;
  const keyText = key === null ? 'no key' : `key ${JSON.stringify(key) ?? 'unknown'}`;
  return `held at ${placeText(message)}, ${keyText}: ${causeText(message)}`;
}
