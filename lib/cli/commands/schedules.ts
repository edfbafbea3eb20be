/** `varve schedules`: reminders and recurring jobs. */

import type { Command } from 'commander';
import type { ScheduleEntry } from '../../client/connect.ts';
import { timingText } from '../../reports/units.ts';
import { commandGroup, deleteCommand, numberOrText, pairs } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { listCommand, printPage } from '../shared/paging.ts';
import { withDelayWarning } from '../shared/warn-first.ts';
import { contentTypeOf } from './publish.ts';

export function addSchedules(program: Command, context: Context): void {
  const schedules = commandGroup(program, 'schedules', [
    `set nightly '{"job": "report"}' --queue jobs --cron '30 2 * * *' --timezone Europe/Berlin`,
    'set renew-42 renew --queue emails --at 2030-01-31T09:00:00Z',
    'list',
  ]).description('publish a message at a set time, or repeatedly');
  const schedule = (name: string) => context.client.schedule(name);
  const print = (entry: ScheduleEntry) =>
    context.print(context.options.json ? entry : { ...entry, next: entry.next.map(iso).join(' ') });
  listCommand(schedules)
    .description('list schedules')
    .action(({ all, limit, ...selection }) =>
      printPage(
        context,
        { all, limit },
        {
          async load(range): Promise<readonly object[]> {
            const entries = await Array.fromAsync(
              context.client.schedules({ ...selection, ...range }),
            );
            return context.options.json ? entries : entries.map(row);
          },
          print: 'name destination timing state due last',
        },
      ),
    );
  withDelayWarning(schedules.command('set <name> <body>'), context)
    .description('create or replace a schedule')
    .option('--stream <name>', 'publish to this stream')
    .option('--queue <name>', 'publish to this queue')
    .option('--exchange <name>', 'publish through this exchange')
    .option('--at <time>', 'once, such as 2030-01-31T09:00:00Z', numberOrText)
    .option('--delay <duration>', 'once, after this long, such as 24h')
    .option('--every <duration>', 'at an interval, such as 15m')
    .option('--cron <expression>', "by the calendar, such as '30 2 * * MON-FRI'")
    .option('--timezone <name>', 'the time zone of --cron (default: UTC)')
    .option('--paused', 'publish nothing until it is resumed')
    .option('-k, --key <key>', 'the key of the message')
    .option('--routing-key <key>', 'the routing key of the message')
    .option('-H, --header <name=value>', 'a message header; repeatable', pairs)
    .option('--content-type <type>', 'override the content type')
    .action(async (name, text, { key, routingKey, header: headers, contentType, ...settings }) => {
      const body = Buffer.from(text);
      const message = {
        body,
        contentType: contentType ?? contentTypeOf(body, 'auto'),
        key,
        routingKey,
        headers,
      };
      await print(await schedule(name).set({ ...settings, message }));
    });
  for (const [command, method, description] of [
    ['info', 'describe', 'show a schedule, its coming times and its last outcome'],
    ['pause', 'pause', 'skip the occurrences of a schedule'],
    ['resume', 'resume', 'continue a paused schedule'],
  ] as const)
    schedules
      .command(`${command} <name>`)
      .description(description)
      .action(async (name) => print(await schedule(name)[method]()));
  deleteCommand(schedules)
    .argument('<name>')
    .description('delete a schedule')
    .action(async (name, options) => {
      await schedule(name).delete(options);
      await context.print({ deleted: name });
    });
}

const iso = (ms: number) => new Date(ms).toISOString();

function row(entry: ScheduleEntry): object {
  const { stream, queue, exchange, next, last } = entry;
  return {
    ...entry,
    destination: stream ?? queue ?? exchange,
    timing: timingText(entry),
    due: next[0],
    last: last?.outcome,
  };
}
