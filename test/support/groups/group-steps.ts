/** Helpers for tests of group `g` on stream `s`. */
import { expect } from 'vitest';
import { groupId, parseGroupName } from '../../../lib/core/groups/group.ts';
import { GROUP_DEFAULTS } from '../../../lib/core/groups/parse-group.ts';
import type { GroupKey } from '../../../lib/ports/groups.ts';
import type { Answer, Api, LocalApi } from '../api.ts';
import { streamName } from '../batches.ts';
import { STREAM, told } from '../publish/publish-steps.ts';
import { range } from '../read/read-steps.ts';
import { claimOf, memberOf } from './stored-groups.ts';

export const GROUP = `${STREAM}/groups/g`;

export interface Delivered {
  readonly offset: number;
  readonly attempt?: number;
  readonly delays?: number;
  readonly [member: string]: unknown;
}

export interface Received {
  readonly status: number;
  readonly claim: string | null;
  readonly deadline: number | null;
  readonly member: string;
  readonly messages: readonly Delivered[];
  readonly gap?: object;
  readonly clamped?: boolean;
  readonly committed: number;
  readonly poll_after_ms: number;
}

export async function declareGroup(api: Api, settings: object = {}, group = 'g'): Promise<void> {
  const answer = await api.call(`PUT ${STREAM}/groups/${group}`, { body: settings });
  if (answer.status !== 201) throw new Error(`no group: ${answer.text}`);
}

export function askFor(api: Api, request: object = {}, path = GROUP): Promise<Answer> {
  return api.call(`POST ${path}/receive`, { body: request });
}

export async function receive(api: Api, request: object = {}, path = GROUP): Promise<Received> {
  return receivedIn(await askFor(api, request, path));
}

export function receivedIn(answer: Answer): Received {
  if (answer.status !== 200) throw new Error(`nothing received: ${answer.text}`);
  return { ...JSON.parse(answer.text), status: answer.status };
}

export function offsetsIn({ messages }: Pick<Received, 'messages'>): readonly number[] {
  return messages.map(({ offset }) => offset);
}

/** Maps each offset to its delivery attempt. */
export function attemptsIn({ messages }: Received): Record<number, number> {
  return Object.fromEntries(messages.map(({ offset, attempt = 1 }) => [offset, attempt]));
}

type Claimed = Pick<Received, 'claim'>;

/** Request fields, and optionally another group. */
interface Settling {
  readonly path?: string;
  readonly [member: string]: unknown;
}

export async function ack(api: Api, { claim }: Claimed, { path = GROUP, ...what }: Settling = {}) {
  return told(await api.call(`POST ${path}/ack`, { body: { claim, ...what } }));
}

export async function nack(api: Api, { claim }: Claimed, { path = GROUP, ...what }: Settling = {}) {
  return told(await api.call(`POST ${path}/nack`, { body: { claim, ...what } }));
}

export async function extend(api: Api, { claim }: Claimed, what: object = {}) {
  return told(await api.call(`POST ${GROUP}/extend`, { body: { claim, ...what } }));
}

export async function seek(api: Api, from: unknown, path = GROUP) {
  return told(await api.call(`POST ${path}/seek`, { body: { from } }));
}

export async function redrive(api: Api, what: object = {}, path = GROUP) {
  return told(await api.call(`POST ${path}/redrive`, { body: what }));
}

export async function leave(api: Api, member: string): Promise<number> {
  return (await api.call(`DELETE ${GROUP}/members/${member}`)).status;
}

export async function shown(api: Api, path = GROUP): Promise<Record<string, unknown>> {
  return told(await api.call(`GET ${path}`));
}

export async function committed(api: Api, path = GROUP): Promise<unknown> {
  return (await shown(api, path))['committed'];
}

export interface ListedDelivery {
  readonly offset: number;
  readonly status: string;
  readonly attempt: number;
  readonly delays?: number;
  readonly due?: number;
  readonly reason?: string;
  readonly history: readonly { readonly at: number; readonly reason: string }[];
}

export async function deliveries(
  api: Api,
  query = '',
  path = GROUP,
): Promise<readonly ListedDelivery[]> {
  const answer = await api.call(`GET ${path}/deliveries${query}`);
  const { items }: { items?: readonly ListedDelivery[] } = answer.json();
  if (items === undefined) throw new Error(`no deliveries: ${answer.text}`);
  return items;
}

/** `{4: 'ready'}` */
export async function statuses(api: Api, path = GROUP): Promise<Record<number, string>> {
  const items = await deliveries(api, '?limit=1000', path);
  return Object.fromEntries(items.map(({ offset, status }) => [offset, status]));
}

/** Matches a `claim_lost` error without side effects. */
export const LOST = expect.objectContaining({
  status: 409,
  code: 'claim_lost',
  side_effects: 'none',
});

const EXAMPLE_GROUP = groupId('019ad0c4e3a00123456789abcdef0123');
/** The claim in the OpenAPI examples. */
export const EXAMPLE_CLAIM = `${EXAMPLE_GROUP}-1`;

/** Declares a group and gives a member the example claim. The stream must exist. */
export async function claimExample(
  api: LocalApi,
  { stream, group, member }: { readonly [part in 'stream' | 'group' | 'member']: string },
): Promise<void> {
  const { log, groups } = api.components;
  const state = await log.tail(streamName(stream));
  const parsed = parseGroupName(group);
  if (state === undefined || parsed.kind === 'reject') throw new Error('nothing to work on');
  const { streamId, first } = state;
  await groups.create({
    name: parsed.name,
    groupId: EXAMPLE_GROUP,
    streamId,
    settings: GROUP_DEFAULTS,
    createdMs: 1_000,
    claimed: first,
    first,
  });
  const path = `/v1/streams/${stream}/groups/${group}`;
  const { claim } = await receive(api, { member, max: 1 }, path);
  if (claim !== EXAMPLE_CLAIM) throw new Error(`not the claim of the example: ${claim}`);
}

/** The stored state of group `g`. */
export async function storedGroup({ components: { log, groups } }: LocalApi): Promise<GroupKey> {
  const state = await log.tail(streamName('s'));
  const parsed = parseGroupName('g');
  if (state === undefined || parsed.kind === 'reject') throw new Error('no stream');
  const found = await groups.load(state.streamId, parsed.name);
  if (found === undefined) throw new Error('no group');
  return found.entry;
}

/** Advances the clock while the work runs, so that back-off after a conflict ends. */
export async function whileTimePasses<Result>(
  { clock }: Pick<LocalApi, 'clock'>,
  work: Promise<Result>,
): Promise<Result> {
  let isDone = false;
  const done = work.finally(() => {
    isDone = true;
  });
  while (!isDone) await clock.advance(1);
  return await done;
}

/** Gives an unused group single-message claims from offset 0, or members, much faster than receives would. */
export async function occupy(
  { components: { log, groups }, clock }: LocalApi,
  { stream = 's', claims = 0, members = 0 },
) {
  const { entry, state } = await groups.load((await log.tail(stream)).streamId, 'g');
  const deadlineMs = clock.nowMs() + entry.settings.leaseMs;
  const count = Math.max(claims, members);
  for (let from = 0; from < count; from += 96) {
    const some = range(from, Math.min(from + 96, count));
    const structure = {
      epoch: state.epoch,
      version: from,
      nextVersion: from + some.length,
      claimed: Math.min(from + some.length, claims),
    };
    const change =
      claims > 0
        ? {
            claims: some.map((at) => ({
              after: claimOf(at + 1, [at, at + 1], { deadlineMs, isSingle: true }),
            })),
          }
        : { members: some.map((at) => memberOf(at + 1, deadlineMs)) };
    expect(await groups.change(entry, { structure, ...change })).toMatchObject({ kind: 'done' });
  }
}

/** Publishes all messages in one request. */
export async function publishMany(
  api: Api,
  count: number,
  keyOf = (_at: number): string | undefined => undefined,
) {
  const messages = range(0, count).map((at) => ({ text: '', key: keyOf(at) }));
  expect(
    (await api.call(`POST ${STREAM}/messages?create=true`, { body: { messages } })).status,
  ).toBe(200);
}
