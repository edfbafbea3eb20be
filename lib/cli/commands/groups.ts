/** `varve groups`: settings, lag, dead messages and positions of consumer groups. */

import type { Command } from 'commander';
import type { Client, GroupInfo } from '../../client/connect.ts';
import type { Group } from '../../client/resources/group.ts';
import { backlogOf } from '../../reports/backlog.ts';
import { errorText } from '../../reports/diagnosis.ts';
import { loadEach } from '../../reports/loading.ts';
import { planDead } from '../../reports/plans.ts';
import { groupRetriesText, shownSettings } from '../../reports/setting-text.ts';
import { keyText, leftBehindNote, plural } from '../../reports/units.ts';
import { kindOf } from '../shared/advice.ts';
import {
  commandGroup,
  deleteCommand,
  integer,
  position,
  withDeadLetters,
  withDeadSelection,
  withKey,
  withSet,
  withYes,
} from '../shared/arguments.ts';
import { settingsWithBackoff, withBackoff } from '../shared/backoff.ts';
import { confirmCount } from '../shared/confirm-count.ts';
import type { Context } from '../shared/context.ts';
import { withFairness, withRateSetting } from '../shared/fairness.ts';
import { withFilter } from '../shared/filter-flags.ts';
import { updateGuarded, withGuard } from '../shared/guard-removals.ts';
import { countedListCommand, printPage, withPaging } from '../shared/paging.ts';
import { progressLines, runChanging } from '../shared/progress.ts';
import { explainEmptySelection, printErrorCounts, withErrorFlags } from './errors.ts';
import { keptRows, mentionDeadLetters, redriveKept } from './kept.ts';
import { bodyPreview } from './read.ts';
import { receive, withReceive } from './receive.ts';
import { REDRIVE_WAIT_MS } from './redrive-letters.ts';
import { retrySelected, withRetry } from './retry.ts';

type GroupOf = (stream: string, name: string, client?: Client) => Group;

const EXAMPLES = [
  'create orders billing --ordering key --max-attempts 5',
  'create orders invoicing --start group:billing --backoff 1m',
  'lag orders',
  'receive orders billing --max 10 --ack',
  'dead orders billing',
  'errors orders billing',
  'redrive orders billing --offsets 17,42',
  'redrive orders billing --key acme',
  'retry orders billing --error-type TimeoutError --dry-run',
  'seek orders billing 1h',
];

export function addGroups(program: Command, context: Context): void {
  const groups = commandGroup(program, 'groups', EXAMPLES)
    .alias('group')
    .description('manage consumer groups')
    .option('--super-stream', '<stream> names a super stream')
    .hook('preAction', async (_, { args: [stream = ''] }) => {
      if (!isSuper() && (await kindOf(context.client, stream)) === 'super stream')
        groups.setOptionValue('superStream', true);
    });
  const isSuper = (): boolean => groups.getOptionValue('superStream');
  const group: GroupOf = (stream, name, client = context.client) =>
    client.group(isSuper() ? { superStream: stream, name } : { stream, name });
  const list = (stream: string, options = {}) =>
    (isSuper() ? context.client.superStream(stream) : context.client.stream(stream)).groups(
      options,
    );
  async function infoOf(stream: string, name: string): Promise<GroupInfo> {
    const info = await group(stream, name).info();
    return context.options.json ? info : { ...info, depth: backlogOf(info) };
  }

  countedListCommand(groups)
    .argument('<stream>')
    .description('list groups')
    .action((stream, { counts, all, limit, ...selection }) =>
      printPage(
        context,
        { all, limit },
        {
          load: (range) => list(stream, { ...selection, ...range }),
          print: (page) =>
            context.listCounted(
              page,
              'name mode=settings.mode ordering=settings.ordering backlog=depth inflight ready dead members=members.length',
              counts && (({ name }) => infoOf(stream, name)),
            ),
        },
      ),
    );
  withReceive(groups.command('receive <stream> <group>')).action((stream, name, options) =>
    receive(context, group(stream, name), options),
  );
  withPaging(groups.command('lag <stream> [group]'))
    .description('show the backlog of one group or all')
    .action((stream, only, flags) =>
      printPage(context, flags, {
        async *load(range) {
          for await (const { name } of only ? [{ name: only }] : list(stream, range))
            yield await infoOf(stream, name);
        },
        print:
          'name backlog=depth lag=lag.messages lag_ms=lag.ms ready inflight deferred dead dropped members=members.length',
      }),
    );
  addSettings(groups, context, group);
  addDeadListing(groups, context, group);
  addRecovery(groups, context, group);
  groups.hook('postAction', (_, command) => {
    const [stream = '', name = ''] = command.args;
    const describe = () => group(stream, name).info();
    return mentionDeadLetters(context, command, { kind: 'group', describe });
  });
}

function addSettings(groups: Command, context: Context, group: GroupOf): void {
  withSettings(groups.command('create <stream> <group>'))
    .description('create a group unless it exists')
    .option(
      '--start <position>',
      'where the group begins, or group:NAME to take over from that group (default: first)',
      position,
    )
    .action(async (stream, name, options) => {
      const settings = await settingsWithBackoff<object>(await withRateSetting(options));
      const created = await group(stream, name).create(settings);
      const { dead_left_behind: dead } = created;
      const info = await unlessForbidden(group(stream, name).info());
      await context.print(
        { ...(info ?? created), dead_left_behind: dead },
        `group ${name} is ready${dead ? `; ${leftBehindNote(dead)}` : ''}`,
      );
    });
  withGuard(withSettings(groups.command('update <stream> <group>')))
    .summary('change settings')
    .description(
      'change settings; --filter and -H replace the whole filter, so repeat the conditions to keep',
    )
    .action(async (stream, name, { dryRun, yes, ...options }) => {
      const presentOf = (setting: string) => async () =>
        (await group(stream, name).info()).settings[setting];
      await updateGuarded(context, {
        open: (client) => group(stream, name, client),
        settings: await settingsWithBackoff<Parameters<Group['previewUpdate']>[0]>(
          await withRateSetting(options, presentOf('rate_per_key')),
          presentOf('backoff'),
        ),
        summary: `updated group ${name}`,
        dryRun,
        yes,
      });
    });
  groups
    .command('info <stream> <group>')
    .description('show settings, position and members')
    .action(async (stream, name) => {
      const info = await group(stream, name).info();
      if (context.options.json) return await context.print(info);
      const { settings } = info;
      const shown = {
        ...info,
        settings: shownSettings(settings),
        retries: groupRetriesText(settings),
      };
      await context.print(shown);
    });
  deleteCommand(groups)
    .arguments('<stream> <group>')
    .description('delete a group')
    .action(async (stream, name, options) => {
      await group(stream, name).delete(options);
      await context.print({ deleted: name });
    });
}

function addDeadListing(groups: Command, context: Context, group: GroupOf): void {
  withPaging(withKey(groups.command('dead <stream> <group>')))
    .description('list dead messages and why they failed')
    .option('--no-bodies', 'omit keys and bodies, which take a request for each')
    .action(async (stream, name, { bodies, all, limit, ...selection }) => {
      const { partitions } = await group(stream, name).info();
      const source = { stream, group: group(stream, name), partitions };
      await printPage(
        context,
        { all, limit },
        {
          load: (range) => deadRows(context, source, { bodies, ...selection, ...range }),
          async print(page) {
            const rows = await Array.fromAsync(page);
            const status = rows.some((row) => row.status === 'kept') ? 'status ' : '';
            const error = rows.some((row) => row.error) ? ' error=detail' : '';
            await context.list(
              rows,
              `${partitions ? 'partition ' : ''}offset ${status}attempt reason failed=failed_at key body=preview${error}`,
            );
          },
        },
      );
    });
}

interface DeadSource {
  readonly stream: string;
  readonly group: ReturnType<GroupOf>;
  readonly partitions: GroupInfo['partitions'];
}

/** The messages that are dead in the group, and then its kept ones. */
async function deadRows(
  context: Context,
  { stream, group, partitions }: DeadSource,
  {
    bodies,
    ...options
  }: { readonly bodies: boolean; readonly key?: string; readonly limit?: number },
): Promise<readonly { readonly status: string; readonly error?: object }[]> {
  const onProgress = progressLines(context, 'found');
  const dead = await Array.fromAsync(group.deliveries({ ...options, status: 'dead', onProgress }));
  const rows = await loadEach(dead, undefined, async (delivery) => {
    const source =
      partitions?.find((one) => one.partition === delivery.partition)?.stream ?? stream;
    const content = bodies && (await bodyPreview(context, source, delivery.offset));
    return {
      ...delivery,
      failed_at: delivery.history.at(-1)?.at,
      detail: errorText(delivery.error),
      ...content,
    };
  });
  const rest = options.limit === undefined ? {} : { limit: options.limit - dead.length };
  const letters = await keptRows(group.kept, 'group', { ...options, ...rest });
  const kept = letters.map(({ source, key, preview, ...letter }) => ({
    ...letter,
    status: 'kept',
    partition: partitions?.find((one) => one.stream === source)?.partition,
    ...(bodies && { key, preview }),
  }));
  return [...rows, ...kept];
}

function addRecovery(groups: Command, context: Context, group: GroupOf): void {
  withErrorFlags(groups.command('errors <stream> <group>'))
    .description('count dead messages by error type and by key')
    .action((stream, name, options) => printErrorCounts(context, group(stream, name), options));
  withRetry(groups.command('retry <stream> <group>')).action((stream, name, options) =>
    retrySelected(context, group(stream, name), options),
  );
  withYes(withDeadSelection(groups.command('redrive <stream> <group>')))
    .description('deliver dead messages again, by default all')
    .option('--to <queue>', 'move the kept messages to this queue instead, and leave the others')
    .action(async (stream, name, { yes, ...options }) => {
      if (options.to !== undefined) {
        const source = { kept: group(stream, name).kept, name };
        return await redriveKept(context, source, { ...options, yes, waitMs: REDRIVE_WAIT_MS });
      }
      const bound = await confirmCount(context, {
        yes,
        plan: (controls) => planDead(group(stream, name), options, controls),
        question: (count) => `Redrive ${plural(count, 'dead message')} of ${name}?`,
      });
      const redriven = await runChanging(context, 'redriven', (controls) =>
        group(stream, name).redrive({ ...options, ...bound, ...controls }),
      );
      await context.print({ redriven });
      if (redriven === 0) await explainEmptySelection(context, group(stream, name), options);
    });
  withYes(withDeadSelection(groups.command('discard <stream> <group>')))
    .description('finish dead messages without delivering them, by default all')
    .action(async (stream, name, { yes, ...options }) => {
      const which = options.key === undefined ? '' : ` with the key ${keyText(options.key)}`;
      const bound = await confirmCount(context, {
        yes,
        plan: (controls) => planDead(group(stream, name), options, controls),
        question: (count) => `Discard ${plural(count, 'dead message')} of ${name}${which}?`,
      });
      const discarded = await runChanging(context, 'discarded', (controls) =>
        group(stream, name).discard({ ...options, ...bound, ...controls }),
      );
      await context.print({ discarded });
      if (discarded === 0) await explainEmptySelection(context, group(stream, name), options);
    });
  withYes(groups.command('seek <stream> <group> <position>'))
    .description('move a group, ending its open claims')
    .action(async (...[stream, name, from, { yes }]) => {
      const before = await unlessForbidden(group(stream, name).info());
      const lag = before ? `Group ${name} has a lag of ${before.lag.messages}. ` : '';
      await context.confirm(
        `${lag}Skip ${before ? 'its messages' : `the messages of ${name}`} before ${from}, and deliver all later ones again?`,
        yes,
      );
      await group(stream, name).seek(position(from));
      const info = before && (await group(stream, name).info());
      await context.print(
        info ?? { name },
        `moved group ${name}${info ? `; its lag is now ${info.lag.messages}` : ''}`,
      );
    });
}

/** A description needs `read`, which a caller that changes the group need not have (SPEC A20). */
function unlessForbidden<Value>(request: Promise<Value>): Promise<Value | undefined> {
  return request.catch((error) => (error.code === 'forbidden' ? undefined : Promise.reject(error)));
}

function withSettings(command: Command): Command {
  return withSet(
    withFilter(withBackoff(withFairness(withDeadLetters(command))))
      .option('--mode <mode>', 'shared or single_active')
      .option('--ordering <kind>', 'none, key or stream')
      .option('--on-failure <action>', 'continue past a dead message, or hold its successors')
      .option('--lease <duration>', 'time to process a message, such as 30s')
      .option('--max-attempts <count>', 'failures after which a message is dead', integer)
      .option('--max-in-flight <count>', 'messages per member', integer),
  );
}
