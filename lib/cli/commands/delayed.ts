/** `varve delayed`: messages that are not due yet. */
import type { Command } from 'commander';
import type { CancelledDelayed, DelayedEntry, DelayedSelection } from '../../client/connect.ts';
import { shellWord } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { delayedFigure } from '../../reports/delayed.ts';
import { serviceFlags } from '../shared/advice.ts';
import { commandGroup, withYes } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { look } from '../shared/delayed-look.ts';
import { table } from '../shared/format.ts';
import { printPage, withPaging } from '../shared/paging.ts';

const TARGET_FLAGS = {
  stream: '--stream',
  queue: '--queue',
  exchange: '--exchange',
  superStream: '--super-stream',
} as const;
const RANGE_FLAGS = {
  acceptedFrom: '--accepted-from',
  acceptedUntil: '--accepted-until',
  dueFrom: '--due-from',
  dueUntil: '--due-until',
} as const;

const COLUMNS = ['id', 'due', 'stream', 'queue', 'exchange', 'bytes', 'accepted=held_at'];
/** A list of millions does not fit in one string. */
const PRINTED_TOGETHER = 50_000;
const PROGRESS_EVERY_MS = 1_000;

interface CancelFlags extends DelayedSelection {
  readonly all?: boolean;
  readonly yes?: boolean;
  readonly ifExists?: boolean;
}

export function addDelayed(program: Command, context: Context): void {
  const delayed = commandGroup(program, 'delayed', [
    'list --stream orders',
    'count',
    'cancel <id>',
    'cancel --queue mail --accepted-from 2027-01-31T09:00:00Z',
  ]).description('inspect and cancel delayed messages');

  withPaging(withSelection(delayed.command('list')))
    .alias('ls')
    .description('list delayed messages in delivery order')
    .action(({ all, limit, ...selection }) =>
      printPage(
        context,
        { all, limit },
        {
          load: (range) => context.client.delayed.list({ ...selection, ...range }),
          print: (page) => printList(context, page),
        },
      ),
    );
  withSelection(delayed.command('count'))
    .description('count delayed messages')
    .option('--all', 'whatever their times; only cancel needs it')
    .action(async ({ all: _, ...options }) =>
      context.print({ count: await context.client.delayed.count(options) }),
    );
  delayed
    .command('info <id>')
    .description('show a delayed message')
    .action(async (id) => context.print(await context.client.delayed.get(id)));
  withYes(withSelection(delayed.command('cancel [id]')))
    .description('cancel one delayed message, or a selection')
    .option('--all', 'whatever their times')
    .option('--if-exists', 'succeed if the id was already delivered or cancelled')
    .action((id, flags) =>
      id === undefined ? cancelMany(context, flags) : cancelOne(context, id, flags),
    );
}

function withSelection(command: Command): Command {
  return command
    .option('--stream <name>', 'only those for this stream')
    .option('--queue <name>', 'only those for this queue')
    .option('--exchange <name>', 'only those for this exchange')
    .option('--super-stream <name>', 'only those for the partitions of this super stream')
    .option('--accepted-from <time>', 'only those published at or after this RFC 3339 time')
    .option('--accepted-until <time>', 'only those published before this time')
    .option('--due-from <time>', 'only those due at or after this time')
    .option('--due-until <time>', 'only those due before this time');
}

async function printList(context: Context, entries: AsyncIterable<DelayedEntry>): Promise<void> {
  const { json } = context.options;
  let block: DelayedEntry[] = [];
  let isFirst = true;
  const print = async (): Promise<void> => {
    const text = json ? JSON.stringify(block).slice(0, -1) : `${table(block, COLUMNS)}\n`;
    // A later block continues the array, or the table below its headings.
    const continued = json ? `,${text.slice(1)}` : text.slice(text.indexOf('\n') + 1);
    await context.write(isFirst ? text : continued);
    isFirst = false;
    block = [];
  };
  for await (const entry of entries) {
    if (block.length === PRINTED_TOGETHER) await print();
    block.push(entry);
  }
  await print();
  if (json) await context.write(']\n');
}

async function cancelOne(
  context: Context,
  id: string,
  { yes: _, ifExists, ...selection }: CancelFlags,
): Promise<void> {
  if (Object.keys(selection).length > 0)
    throw new UsageError('give either an id or a selection, not both');
  await context.client.delayed.cancel(id, ifExists ? { ifExists } : {});
  await context.print({ cancelled: id });
}

/** Each flag that is set, with its value. */
function givenFlags(
  flags: typeof TARGET_FLAGS | typeof RANGE_FLAGS,
  selection: DelayedSelection,
): readonly string[] {
  return Object.entries(flags).flatMap(([name, flag]) => {
    const value = selection[name as keyof DelayedSelection];
    return value === undefined ? [] : `${flag} ${shellWord(value)}`;
  });
}

async function cancelMany(
  context: Context,
  { yes, all = false, ifExists, ...selection }: CancelFlags,
): Promise<void> {
  const targets = givenFlags(TARGET_FLAGS, selection);
  const ranges = givenFlags(RANGE_FLAGS, selection);
  if (targets.length !== 1)
    throw new UsageError(`give an id, or exactly one of ${Object.values(TARGET_FLAGS).join(', ')}`);
  if (all === ranges.length > 0)
    throw new UsageError(`use either --all, or some of ${Object.values(RANGE_FLAGS).join(', ')}`);
  if (ifExists) throw new UsageError('--if-exists applies only to an id; omit it');

  const interrupted = new AbortController();
  let progress: CancelledDelayed | undefined;
  let shownMs = 0;
  const begin = async (): Promise<void> => {
    if (context.asks(yes)) {
      const figure = delayedFigure(await look(context, selection));
      await context.confirm(
        `Cancel the delayed messages of ${[...targets, ...ranges].join(' ')} (${figure})?`,
        yes,
      );
    }
    const signal = context.interrupt();
    signal.addEventListener('abort', () => interrupted.abort(signal.reason));
    shownMs = performance.now();
  };
  const onProgress = async (totals: CancelledDelayed): Promise<void> => {
    if (progress === undefined) await begin();
    progress = totals;
    if (performance.now() - shownMs < PROGRESS_EVERY_MS) return;
    shownMs = performance.now();
    context.host.stderr.write(`${totals.cancelled} cancelled so far\n`);
  };
  try {
    const totals = await context.client.delayed.cancelMany({
      ...selection,
      all,
      onProgress,
      signal: interrupted.signal,
    });
    const cancelled = `${totals.lower_bound ? 'at least ' : ''}${totals.cancelled} cancelled`;
    await context.print(totals, `${cancelled}, ${totals.delivering} already being delivered`);
  } catch (error) {
    if (progress === undefined) throw error;
    const acceptedUntil = new Date(progress.accepted_until).toISOString();
    const flags = [
      ...targets,
      ...givenFlags(RANGE_FLAGS, { ...selection, acceptedUntil }),
      ...serviceFlags(context).map(shellWord),
    ];
    context.warn(
      `at least ${progress.cancelled} cancelled; to continue, run: varve delayed cancel ${flags.join(' ')}`,
    );
    throw interrupted.signal.reason ?? error;
  }
}
