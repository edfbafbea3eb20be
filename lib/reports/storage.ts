/** Explains the storage that unfinished messages keep, with the ways out (SPEC T44). */
import type { Client, QueueInfo, RetentionExcess, UnfinishedMessage } from '../client/connect.ts';
import type { CommandWords } from './command-line.ts';
import type { Finding, Remedy } from './diagnosis.ts';
import { optional } from './loading.ts';
import { bytes, count, duration, plural } from './units.ts';

export interface HeldResource {
  /** The name of a stream or a queue. */
  readonly name: string;
  /** The owner of a partition. */
  readonly superStream?: string | undefined;
}

const UNITS: Readonly<Record<RetentionExcess['setting'], (value: number) => string>> = {
  max_age: duration,
  max_length: (value) => plural(value, 'message'),
  max_length_bytes: bytes,
};

/** Asks only if the queue stores more than its limit. */
export async function loadQueueExcess(
  client: Client,
  { name, retained_bytes: stored, effective_settings: settings }: QueueInfo,
): Promise<RetentionExcess | undefined> {
  const limit = settings['max_length_bytes']?.value;
  if (limit === undefined || limit === null || stored <= Number(limit)) return undefined;
  return (await optional(client.queue(name).retention()))?.excess;
}

/** Only a notice, because nothing is lost, and monitors act on the state. */
export function diagnoseExcess(
  resource: HeldResource,
  excess: RetentionExcess | undefined,
): Finding[] {
  if (excess === undefined) return [];
  const { setting, limit, actual, messages } = excess;
  const show = UNITS[setting];
  const factor = limit > 0 ? `${count(actual / limit)} times` : 'although it has';
  const remedies = [
    ...messages.map((message) => finishingRemedy(resource, message)),
    { text: `If this size is acceptable, raise ${setting}, which frees no space` },
    ...removingRemedies(resource, messages[0]),
    ...(messages[0]?.group === undefined ? [] : [hardLimitRemedy(resource)]),
  ];
  const size = `keeps ${show(actual)}, ${factor} its ${setting} of ${show(limit)}`;
  const advice = [size, ...messages.map(waitClause)].join('; ');
  return [{ tone: 'warn', text: `kept above ${setting}`, advice, remedies, isNotice: true }];
}

export function waitClause({ group, offset, why }: UnfinishedMessage): string {
  return group === undefined ? `message ${offset} ${why}` : `in ${group}, message ${offset} ${why}`;
}

function commandFor(
  verb: string,
  { name }: HeldResource,
  { group, offset }: UnfinishedMessage,
): CommandWords {
  const flags = ['--offsets', `${offset}`];
  return group === undefined
    ? { action: `queues ${verb}`, names: [name], flags }
    : { action: `groups ${verb}`, names: [name, group], flags };
}

function waitsForPause({ waits_for: waitsFor, until }: UnfinishedMessage): boolean {
  return waitsFor === 'key' && until !== undefined;
}

export function finishingRemedy(resource: HeldResource, message: UnfinishedMessage): Remedy {
  const { group, offset, refused_by: refusedBy } = message;
  const owner = group ?? resource.name;
  const subject = `message ${offset} in ${owner}`;
  if (waitsForPause(message))
    return {
      text: `Wait for the pause of the key of ${subject}, or end it with a retry of that key, which varve status names`,
    };
  switch (message.waits_for) {
    case 'retry':
      return {
        text: `Fix what fails or postpones ${subject}, and retry it now`,
        command: commandFor('retry', resource, message),
      };
    case 'redrive':
      return {
        text: `Fix what failed ${subject}, and redrive it`,
        command: commandFor('redrive', resource, message),
      };
    case 'lease':
      return { text: `Wait for the handler of ${subject}, or restart its worker if it is stuck` };
    case 'dead_letter':
      return refusedBy
        ? { text: `Make room for the dead letters of ${owner} in ${refusedBy.join(', ')}` }
        : { text: `Make room for the dead letters of ${owner}, in their queue or on the disk` };
    case 'repair':
      return { text: `Run varve audit, which names the damage of ${owner}` };
    default:
      return {
        text: `Start or add workers for ${owner}, resume its push target, or wait for a paused key`,
      };
  }
}

/** Gives up the oldest unfinished message, or its group. */
export function removingRemedies(
  { name }: HeldResource,
  oldest: UnfinishedMessage | undefined,
): Remedy[] {
  if (oldest === undefined) return [];
  const { group, offset, waits_for: waitsFor } = oldest;
  if (group === undefined) {
    // A leased or dead message is not waiting, so it cannot be discarded.
    if (waitsFor !== 'retry' && waitsFor !== 'worker' && !waitsForPause(oldest)) return [];
    const command = commandFor('discard', { name }, oldest);
    return [{ text: `Give up message ${offset}`, command, removesMessages: true }];
  }
  // Any other message may be the first of a whole backlog.
  const hasFailed = ['retry', 'redrive', 'dead_letter'].includes(waitsFor);
  if (!hasFailed)
    return [{ text: `Delete ${group} if it is no longer needed`, removesMessages: true }];
  return [
    {
      text: `Give up message ${offset} and the finished ones before it, for every group and reader`,
      command: { action: 'streams trim', names: [name], flags: ['--before', `${offset + 1}`] },
      removesMessages: true,
    },
  ];
}

function hardLimitRemedy({ name, superStream }: HeldResource): Remedy {
  return {
    text: 'Let retention remove unfinished messages, now and from now on',
    command: {
      action: superStream === undefined ? 'streams update' : 'super-streams update',
      names: [superStream ?? name],
      flags: ['--set', 'allow_drop_past_committed=true'],
    },
    removesMessages: true,
  };
}
