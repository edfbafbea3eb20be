/** `varve trace`: messages with their state in every group. */
import { type Command, Option } from 'commander';
import type { Trace, TraceOptions } from '../../client/resources/trace.ts';
import { ClientError } from '../../client/shared/client-error.ts';
import { isKeepingName } from '../../core/log/ids.ts';
import { printable, shellWord } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { commandLine } from '../../reports/command-line.ts';
import { describeOutcome, redriveWords } from '../../reports/dead-letter-text.ts';
import { kindOf, serviceFlags } from '../shared/advice.ts';
import { examples, integer, position } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { table } from '../shared/format.ts';
import { PAGE_ROWS, type PageFlags, printPage } from '../shared/paging.ts';
import { messageLines } from './read.ts';

export function addTrace(program: Command, context: Context): void {
  program
    .command('trace <stream>')
    .description('show messages with their state in every group')
    .option('--super-stream', '<stream> names a super stream')
    .option('-k, --key <key>', 'the messages with this key')
    .addOption(
      new Option('--offset <offset>', 'the message at this offset')
        .argParser(integer)
        .conflicts(['key', 'from', 'limit']),
    )
    .option('--from <position>', 'search from an offset, -100, 1h or a time', position)
    .option(
      '-n, --limit <count>',
      `stop after this many (default: ${PAGE_ROWS}, and all with --json)`,
      integer,
    )
    .option('--all', 'show all of them')
    .addHelpText('after', examples('trace orders --key customer-7', 'trace orders --offset 42'))
    .action((stream, { superStream, ...options }) =>
      trace(context, { name: stream, superStream }, options),
    );
}

interface Source {
  readonly name: string;
  readonly superStream: boolean | undefined;
}

async function trace(
  context: Context,
  source: Source,
  flags: TraceOptions & PageFlags,
): Promise<void> {
  const { client } = context;
  const { name } = source;
  const { all: _, ...options } = flags;
  if (!('key' in options || 'offset' in options)) throw new UsageError('give --key or --offset');
  const streams = await streamsOf(context, source, options);
  let found = 0;
  await printPage<Trace & { readonly stream: string }>(context, flags, {
    async *load(range) {
      // The search for one further message could read the whole stream, so `--limit` replaces the range.
      const search = { ...range, ...options };
      for (const stream of streams) {
        for await (const one of client.stream(stream).trace(search)) {
          yield { ...one, stream };
          if (++found === search.limit) return;
        }
      }
    },
    async print(page) {
      for await (const { stream, ...one } of page)
        await context.write(linesOf(context, one, { stream, isNamed: stream !== name }));
    },
  });
  if (found === 0)
    throw new ClientError(`no retained message of ${name} matches`, {
      code: 'message_not_found',
      status: 404,
    });
}

async function streamsOf(
  { client }: Context,
  { name, superStream }: Source,
  options: TraceOptions,
): Promise<readonly string[]> {
  if (!superStream && (await kindOf(client, name)) !== 'super stream') return [name];
  if (!('key' in options)) throw new UsageError(`--offset needs a partition, such as ${name}-0`);
  const source = client.superStream(name);
  const { binding_keys, partitions } = await source.describe();
  // Binding keys partition by routing key, so a key can be anywhere.
  return (binding_keys ? partitions : [await source.partitionOf(options.key)]).map(
    ({ stream }) => stream,
  );
}

function linesOf(
  context: Context,
  { message, groups }: Trace,
  source: { readonly stream: string; readonly isNamed: boolean },
): string {
  const stream = source.isNamed ? source.stream : undefined;
  const line = messageLines(context, [message]);
  if (context.options.json)
    return `${line.slice(0, -2)},${printable(JSON.stringify({ stream, groups })).slice(1)}\n`;
  const rows = groups.map((one) => describeOutcome(one, (ms) => new Date(ms).toISOString()));
  const states =
    rows.length > 0 ? table(rows, ['group', 'state', 'detail']) : 'The stream has no groups.';
  const redrives = groups.flatMap(({ group, dead_letter: letter }) => {
    if (letter === undefined) return [];
    const own = {
      action: 'groups redrive',
      names: [source.stream, group],
      flags: ['--offsets', `${message.offset}`],
    };
    const command = isKeepingName(letter.queue)
      ? commandLine(own, serviceFlags(context))
      : redriveWords(letter, serviceFlags(context)).map(shellWord).join(' ');
    return `To redrive it in ${group}: ${command}`;
  });
  const details = [states, ...redrives].join('\n');
  return `${stream ? `${stream} ` : ''}${line}${details.replace(/^/gm, ' '.repeat(8))}\n`;
}
