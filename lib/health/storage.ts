/** Explains storage that is held far above its limit, and a full disk, with the ways out (SPEC T44, FD31). */
import type { Client, DiskState, QueueInfo, RetentionExcess } from '../client/connect.ts';
import type { CommandWords } from './command-line.ts';
import type { Finding, Remedy } from './diagnosis.ts';
import { optional } from './loading.ts';
import { bytes, count, duration, plural } from './units.ts';

type HoldingMessage = RetentionExcess['messages'][number];

export interface HeldResource {
  /** Of a stream or a queue. */
  readonly name: string;
  /** The owner of a partition. */
  readonly superStream?: string | undefined;
}

const UNITS: Readonly<Record<RetentionExcess['setting'], (value: number) => string>> = {
  max_age: duration,
  max_length: (value) => plural(value, 'message'),
  max_length_bytes: bytes,
};

/** Asks only if the queue stores more than its limit. An earlier service has no answer. */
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
  const causes = messages.map(({ group, offset, why }) =>
    group === undefined ? `message ${offset} ${why}` : `in ${group}, message ${offset} ${why}`,
  );
  const remedies = [
    ...messages.map((message) => finishingRemedy(resource, message)),
    { text: `If this size is acceptable, raise ${setting}, which frees no space` },
    ...removingRemedies(resource, messages[0]),
  ];
  const size = `keeps ${show(actual)}, ${factor} its ${setting} of ${show(limit)}`;
  const advice = [size, ...causes].join('; ');
  return [{ tone: 'warn', text: `kept above ${setting}`, advice, remedies, isNotice: true }];
}

function commandFor(
  verb: string,
  { name }: HeldResource,
  { group, offset }: HoldingMessage,
): CommandWords {
  const flags = ['--offsets', `${offset}`];
  return group === undefined
    ? { action: `queues ${verb}`, names: [name], flags }
    : { action: `groups ${verb}`, names: [name, group], flags };
}

function finishingRemedy(resource: HeldResource, message: HoldingMessage): Remedy {
  const { group, offset, refused_by: refusedBy } = message;
  const owner = group ?? resource.name;
  const subject = `message ${offset} in ${owner}`;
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

function removingRemedies(resource: HeldResource, oldest: HoldingMessage | undefined): Remedy[] {
  if (oldest === undefined) return [];
  const { name, superStream } = resource;
  const { group, offset, waits_for: waitsFor } = oldest;
  if (group === undefined) {
    // A leased or dead message is not waiting, so it cannot be discarded.
    if (waitsFor !== 'retry' && waitsFor !== 'worker') return [];
    const command = commandFor('discard', resource, oldest);
    return [{ text: `Give up message ${offset}`, command, removesMessages: true }];
  }
  const trim: Remedy = {
    text: `Give up message ${offset}, for every group and reader`,
    command: { action: 'streams trim', names: [name], flags: ['--before', `${offset + 1}`] },
    removesMessages: true,
  };
  const hardLimit: Remedy = {
    text: 'Let retention remove unfinished messages, now and from now on',
    command: {
      action: superStream === undefined ? 'streams update' : 'super-streams update',
      names: [superStream ?? name],
      flags: ['--set', 'allow_drop_past_committed=true'],
    },
    removesMessages: true,
  };
  const deletion: Remedy = {
    text: `Delete ${group} if it is no longer needed`,
    removesMessages: true,
  };
  // Behind a message that waits for a worker is a whole backlog.
  return [waitsFor === 'worker' ? deletion : trim, hardLimit];
}

/** An earlier service, which has no such route, counts as having space. */
export async function loadFullDisk(client: Client): Promise<DiskState | undefined> {
  const disk = await optional(client.service.disk());
  return disk && disk.needed_bytes > 0 ? disk : undefined;
}

export function diagnoseDisk(disk: DiskState): Finding {
  const { refuses_publishes: refusesPublishes, dead_letters: deadLetters, complete } = disk;
  const waiting = `${complete ? '' : 'over '}${plural(deadLetters, 'dead letter')}`;
  const effects = [
    ...(refusesPublishes ? ['publishes are refused'] : []),
    ...(deadLetters > 0 ? [`${waiting} cannot be stored yet`] : []),
  ];
  const advice = `The disk is full, with ${bytes(disk.free_bytes)} left: ${effects.join(', and ')}; nothing is lost`;
  const neededMib = Math.ceil(disk.needed_bytes / 2 ** 20);
  const space = `${complete ? 'at least' : 'more than'} ${neededMib} MiB`;
  const remedies: Remedy[] = [
    { text: `Free or add ${space} on the disk of the data folder` },
    {
      text: 'Let workers finish their backlog; a queue, or a stream with a limit, then frees space within a minute',
    },
    { text: 'Trim, purge or delete what you no longer need', removesMessages: true },
  ];
  return { tone: refusesPublishes ? 'bad' : 'warn', text: 'disk is full', advice, remedies };
}
