/** Helpers for tests of group `g` on super stream `o`. */
import type { Answer, Api, LocalApi } from '../api.ts';
import { told } from '../publish/publish-steps.ts';
import { declareSuper, sendSuper, superStreamPath } from '../super-streams/super-stream-steps.ts';
import {
  askFor,
  claimExample,
  type Delivered,
  EXAMPLE_CLAIM,
  type Received,
} from './group-steps.ts';

export const SUPER_GROUP = `${superStreamPath('o')}/groups/g`;

export interface FromPartition extends Received {
  readonly partition: number | null;
  readonly stream: string | null;
  readonly messages: readonly (Delivered & { readonly partition: number })[];
}

/** Declares the super stream and its group. */
export async function declareSuperGroup(
  api: Api,
  settings: object = {},
  partitions = 3,
): Promise<void> {
  await declareSuper(api, 'o', { partitions });
  const { status } = await putSuperGroup(api, settings);
  if (status !== 201) throw new Error(`no group: ${status}`);
}

export async function putSuperGroup(api: Api, settings?: object) {
  return told(await api.call(`PUT ${SUPER_GROUP}`, { ...(settings && { body: settings }) }));
}

/** Publishes `count` messages (`0`, `1`, …) to one partition. */
export async function fill(api: Api, partition: number, count: number): Promise<void> {
  const messages = Array.from({ length: count }, (_, index) => ({ text: `${partition}/${index}` }));
  const answer = await api.call(`POST /v1/streams/o-${partition}/messages`, { body: { messages } });
  if (answer.status !== 200) throw new Error(`not published: ${answer.text}`);
}

export async function publishKeys(api: Api, keys: readonly string[]): Promise<void> {
  const answer = await sendSuper(
    api,
    'o',
    keys.map((key) => ({ text: key, key })),
  );
  if (answer.status !== 200) throw new Error(`not published: ${answer.text}`);
}

export async function take(api: Api, member: string, request: object = {}): Promise<FromPartition> {
  return fromPartition(await askFor(api, { member, ...request }, SUPER_GROUP));
}

export function fromPartition(answer: Answer): FromPartition {
  if (answer.status !== 200) throw new Error(`nothing received: ${answer.text}`);
  return { ...JSON.parse(answer.text), status: answer.status };
}

/** `1/0`, `1/1`: partition and offset. */
export function placesIn({ messages }: Pick<FromPartition, 'messages'>): readonly string[] {
  return messages.map(({ partition, offset }) => `${partition}/${offset}`);
}

/** `settle(api, ['nack', claim], {delay: 5})` */
export async function settle(
  api: Api,
  [what, { claim }]: readonly ['ack' | 'nack' | 'extend', Pick<FromPartition, 'claim'>],
  more: object = {},
) {
  return told(await api.call(`POST ${SUPER_GROUP}/${what}`, { body: { claim, ...more } }));
}

export async function leaveSuper(api: Api, member: string): Promise<number> {
  return (await api.call(`DELETE ${SUPER_GROUP}/members/${member}`)).status;
}

/** A claim on partition 0. */
export const EXAMPLE_SUPER_CLAIM = `0.${EXAMPLE_CLAIM}`;

/** Declares a group and gives a member the example claim. The super stream must exist. */
export async function claimSuperExample(
  api: LocalApi,
  { superStream, ...who }: { readonly [part in 'superStream' | 'group' | 'member']: string },
): Promise<void> {
  await claimExample(api, { stream: `${superStream}-0`, ...who });
  await api.call(`PUT ${superStreamPath(superStream)}/groups/${who.group}`);
}
