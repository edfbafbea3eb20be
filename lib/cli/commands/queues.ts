/** `varve queues`: settings, depth and waiting messages of queues. */

import type { Command } from 'commander';
import type { Queue, QueueInfo, QueueSettings } from '../../client/resources/queue.ts';
import type { ListOptions } from '../../client/resources/resource.ts';
import type {
  DiscardOptions,
  GetOptions,
  RedriveOptions,
} from '../../client/resources/waiting-messages.ts';
import { UsageError } from '../../core/usage-error.ts';
import { commandLine } from '../../reports/command-line.ts';
import { isDescribed, listDescribed } from '../../reports/described-queues.ts';
import { discardText } from '../../reports/discard-text.ts';
import { keptTotal } from '../../reports/kept.ts';
import { optional } from '../../reports/loading.ts';
import { planWaiting } from '../../reports/plans.ts';
import { effectiveValues, queueRetriesText, settingsInEffect } from '../../reports/setting-text.ts';
import { lastingMemo } from '../../reports/source-facts.ts';
import { keyText, plural } from '../../reports/units.ts';
import { serviceFlags } from '../shared/advice.ts';
import {
  byteSize,
  commandGroup,
  deleteCommand,
  integer,
  milliseconds,
  numberOrText,
  refusingKey,
  withDeadLetters,
  withDeadSelection,
  withIdempotencyWindow,
  withKey,
  withSet,
  withYes,
} from '../shared/arguments.ts';
import { settingsWithBackoff, withBackoff } from '../shared/backoff.ts';
import { confirmCount, confirmedPurge } from '../shared/confirm-count.ts';
import type { Context } from '../shared/context.ts';
import { confirmRemoval, delayedField } from '../shared/delayed-look.ts';
import { withFairness, withRateSetting } from '../shared/fairness.ts';
import { updateGuarded, withGuard } from '../shared/guard-removals.ts';
import { countedListCommand, printPage, withPaging } from '../shared/paging.ts';
import { progressLines, runChanging } from '../shared/progress.ts';
import { inEffect } from '../shared/settings-in-effect.ts';
import { printErrorCounts, withErrorFlags } from './errors.ts';
import { discardKept, listKept, mentionDeadLetters, redriveKept } from './kept.ts';
import { messageLines } from './read.ts';
import { receive, withReceive } from './receive.ts';
import { REDRIVE_WAIT_MS, redriveLetters } from './redrive-letters.ts';
import { retrySelected, withRetry } from './retry.ts';

type Describe = (name: string) => Promise<QueueInfo>;

const EXAMPLES = [
  'create jobs --max-attempts 5',
  'update jobs --max-length 10000 --overflow reject-publish',
  'info jobs',
  'receive jobs --max 10 --ack',
  'get failed --max 10',
  'get jobs --key acme --max 10',
  'dead jobs',
  'redrive jobs --dead',
  'errors failed',
  'redrive failed --reason delivery_limit',
  'redrive failed --groups',
  'errors jobs --waiting',
  'retry jobs --error-type TimeoutError',
  'retry jobs --key acme',
  'discard failed --offsets 17,42',
  'discard jobs --key acme --dry-run',
];

export function addQueues(program: Command, context: Context): void {
  const queues = commandGroup(program, 'queues', EXAMPLES)
    .alias('queue')
    .description('manage queues');
  const queue = (name: string) => context.client.queue(name);
  countedListCommand(queues)
    .description('list queues')
    .action(({ counts, all, limit, ...selection }) =>
      printPage(
        context,
        { all, limit },
        {
          load: (range) => queueRows(context, { ...selection, ...range }, counts),
          print: 'name type created=created_at settings ready unacknowledged kept members',
        },
      ),
    );
  withSettings(queues.command('create <queue>'))
    .description('create a queue unless it exists')
    .option('--max-priority <number>', 'deliver by priority, up to this one', integer)
    .action(async (name, options) => {
      const settings = await settingsWithBackoff<QueueSettings>(await withRateSetting(options));
      await context.print(await queue(name).declare(settings), `queue ${name} is ready`);
    });
  withGuard(withSettings(queues.command('update <queue>')))
    .description('change settings')
    .action(async (name, { dryRun, yes, ...options }) =>
      updateGuarded(context, {
        open: (client) => client.queue(name),
        settings: await updatedSettings(queue(name), options),
        summary: `updated queue ${name}`,
        dryRun,
        yes,
      }),
    );
  queues
    .command('info <queue>')
    .description('show message counts and settings')
    .action(async (name) => {
      const info = {
        ...(await queue(name).describe()),
        delayed: await delayedField(context, { queue: name }),
      };
      const { effective_settings, ...rest } = info;
      const values = effectiveValues(effective_settings);
      const retries = queueRetriesText(values, info.push !== undefined);
      const shown = {
        ...rest,
        settings: settingsInEffect(effective_settings),
        ...(retries && { retries }),
      };
      await context.print(context.options.json ? info : shown);
    });
  withErrorFlags(queues.command('errors <queue>'))
    .description('count the dead letters and kept messages by error type and by key')
    .action((name, options) => printErrorCounts(context, queue(name), options));
  withRetry(queues.command('retry <queue>')).action((name, options) =>
    retrySelected(context, queue(name), options),
  );
  withReceive(queues.command('receive <queue>')).action((name, options) =>
    receive(context, queue(name), options),
  );
  // The size of a list and the note after it share one request.
  const memo = lastingMemo();
  const describeOnce: Describe = (name) => memo(name, () => queue(name).describe());
  addRemovals(queues, context, describeOnce);
  addDeadLetterNote(queues, context, describeOnce);
}

function addDeadLetterNote(queues: Command, context: Context, describeOnce: Describe): void {
  queues.hook('postAction', (_, command) => {
    const [name = ''] = command.args;
    const describe = async () => {
      const { effective_settings: settings, kept } = await describeOnce(name);
      return { name, settings: effectiveValues(settings), kept };
    };
    return mentionDeadLetters(context, command, { kind: 'queue', describe });
  });
}

async function queueRows(
  context: Context,
  range: ListOptions,
  hasCounts: boolean,
): Promise<readonly object[]> {
  const { client } = context;
  const queues = hasCounts
    ? await listDescribed(client, range, (name) => optional(client.queue(name).describe()))
    : await Array.fromAsync(client.queues(range));
  if (context.options.json) return queues;
  return queues.map((queue) => ({
    ...inEffect(context, queue),
    kept: isDescribed(queue) ? keptTotal(queue.kept) : undefined,
  }));
}

/** A flag for one part of a setting keeps the other parts. */
async function updatedSettings(queue: Queue, flags: object): Promise<QueueSettings> {
  const presentOf = (setting: string) => async () =>
    (await queue.describe()).effective_settings[setting]?.value;
  const withRate = await withRateSetting(flags, presentOf('rate_per_key'));
  return await settingsWithBackoff(withRate, presentOf('backoff'));
}

async function redrive(
  context: Context,
  name: string,
  { dead, yes, ...options }: RedriveOptions & { readonly dead?: boolean; readonly yes?: boolean },
): Promise<void> {
  const queue = context.client.queue(name);
  if (dead) return await redriveKept(context, { kept: queue.kept, name }, { ...options, yes });
  const { to, groups: _, waitMs: __, ...selection } = options;
  const bound = await confirmCount(context, {
    yes,
    // Without a destination, a message that has not died stays.
    plan: (controls) =>
      planWaiting(queue, { ...selection, ...(!to && { deadLetters: true }) }, controls),
    question: (count) =>
      to
        ? `Move ${plural(count, 'waiting message')} of ${name} to ${to}?`
        : `Redrive ${plural(count, 'dead letter')} of ${name}?`,
  });
  const { redriven } = await redriveLetters(context, queue, { ...options, ...bound });
  if (redriven === 0) await mentionKept(context, name, 'redrive');
}

/** Only advice, so it never fails the command. */
async function mentionKept(
  context: Context,
  name: string,
  verb: 'redrive' | 'discard',
): Promise<void> {
  const info = await context.client
    .queue(name)
    .describe()
    .catch(() => undefined);
  if (info?.kept === undefined) return;
  const command = commandLine(
    { action: `queues ${verb}`, names: [name], flags: ['--dead'] },
    serviceFlags(context),
  );
  context.warn(
    `${name} still has ${plural(keptTotal(info.kept), 'kept message')}; to ${verb} them, run: ${command}`,
  );
}

async function get(context: Context, name: string, options: GetOptions): Promise<void> {
  const queue = context.client.queue(name);
  const messages = await queue.get({ ...options, onProgress: progressLines(context, 'found') });
  await context.write(messageLines(context, messages));
  const listsRetries = options.key !== undefined || options.fromOffset !== undefined;
  if (messages.length > 0 || listsRetries || context.options.json) return;
  const { retrying = 0 } = (await optional(queue.describe())) ?? {};
  if (retrying > 0)
    context.warn(
      `the queue has ${plural(retrying, 'message')} waiting for a retry; add --from-offset 0 to include such messages`,
    );
}

async function discard(
  context: Context,
  name: string,
  { yes, ...options }: DiscardOptions & { readonly yes?: boolean },
): Promise<void> {
  const { key, offsets, reason, errorType, dryRun = false } = options;
  if (reason !== undefined || errorType !== undefined)
    throw new UsageError('--reason and --error-type select kept messages; add --dead');
  if (key === undefined && offsets === undefined)
    throw new UsageError(
      'give --key or --offsets; "varve queues purge" discards every waiting message, and --dead the kept ones',
    );
  const queue = context.client.queue(name);
  const withTheKey = key === undefined ? '' : ` with the key ${keyText(key)}`;
  const bound = await confirmCount(context, {
    yes: yes || dryRun,
    plan: (controls) => planWaiting(queue, options, controls),
    question: (count) => `Discard ${plural(count, 'waiting message')} of ${name}${withTheKey}?`,
  });
  const discarded = dryRun
    ? await queue.discard({ ...options, onProgress: progressLines(context, 'counted') })
    : await runChanging(context, 'discarded', (controls) =>
        queue.discard({ ...options, ...bound, ...controls }),
      );
  const plain = dryRun ? `This would discard ${plural(discarded, 'waiting message')}.` : undefined;
  await context.print(
    { discarded },
    key === undefined ? plain : discardText(discarded, key, dryRun),
  );
}

function addRemovals(queues: Command, context: Context, describe: Describe): void {
  withKey(queues.command('get <queue>'))
    .description('show the next waiting messages')
    .option('--max <count>', 'show at most this many', integer, 1)
    .option(
      '--from-offset <offset>',
      'page by offset from this one, including the messages that wait for a retry',
      integer,
    )
    .option('--remove', 'also remove them')
    .action((name, { remove, ...page }) =>
      get(context, name, { ...page, mode: remove ? 'remove' : 'peek' }),
    );
  withPaging(withKey(queues.command('dead <queue>')))
    .description('list the dead messages that the queue has kept, and why they failed')
    .action((name, options) => {
      const source = { kept: context.client.queue(name).kept, describe: () => describe(name) };
      return listKept(context, { source, kind: 'queue' }, options);
    });
  withYes(withDeadSelection(queues.command('redrive <queue>')))
    .description('move dead letters back to the queues they died in, by default all')
    .option('--dead', 'take the messages that the queue has kept, which `dead` lists')
    .option('--to <queue>', 'move them to this queue instead')
    .option('--groups', 'return the dead letters of a group to that group alone')
    .option(
      '--wait <duration>',
      'skip what a full queue has no room for after this long (default: 5s)',
      milliseconds,
    )
    .action((name, { wait = REDRIVE_WAIT_MS, ...options }) =>
      redrive(context, name, { ...options, waitMs: wait }),
    );
  withYes(withDeadSelection(queues.command('discard <queue>')))
    .description('discard the waiting messages with a key or with offsets, without dead letters')
    .option('--dead', 'take the messages that the queue has kept instead, by default all')
    .option('--dry-run', 'only count them')
    .action((name, { dead, ...options }) =>
      dead
        ? discardKept(context, { kept: context.client.queue(name).kept, name }, options)
        : discard(context, name, options),
    );
  withYes(refusingKey(queues.command('purge <queue>')))
    .description('discard the waiting messages')
    .action(async (name, { yes }) => {
      await context.print(await confirmedPurge(context, { kind: 'queue', name, yes }));
      await mentionKept(context, name, 'discard');
    });
  withYes(deleteCommand(queues))
    .argument('<queue>')
    .description('delete a queue with its messages')
    .action(async (name, { yes, ...options }) => {
      await confirmRemoval(context, `Delete ${name} and its messages?`, {
        of: { queue: name },
        action: 'deletion',
        yes,
      });
      await context.client.queue(name).delete(options);
      await context.print({ deleted: name });
    });
}

function withSettings(command: Command): Command {
  return withSet(
    withIdempotencyWindow(withBackoff(withFairness(withDeadLetters(command))))
      .option('--max-length <count>', 'limit the number of messages', integer)
      .option('--max-length-bytes <size>', 'limit their size, such as 1GiB', byteSize)
      .option('--overflow <mode>', 'drop-head, reject-publish or reject-publish-dlx')
      .option('--limits-apply-to <messages>', 'all, or only those that are waiting')
      .option('--count-deliveries', 'add x-delivery-count to redeliveries')
      .option(
        '--consumer-timeout <duration>',
        'how long an AMQP consumer may hold a delivery',
        numberOrText,
      )
      .option(
        '--message-ttl <duration>',
        'dead-letter messages of this age, such as 10min',
        numberOrText,
      )
      .option('--expires <duration>', 'delete the queue after this long without use', numberOrText)
      .option('--lease <duration>', 'time to process a message, such as 30s', numberOrText)
      .option('--max-attempts <count>', 'deliveries before a message is dead', integer)
      .option('--delivery-limit <count>', 'the same as redeliveries, so one less', integer)
      .option('--single-active-consumer', 'deliver to one member at a time'),
  );
}
