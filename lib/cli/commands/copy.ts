/** `varve copy`: its flags and progress. */
import process from 'node:process';
import { setFlagsFromString } from 'node:v8';
import { type Command, Option } from 'commander';
import { UsageError } from '../../core/usage-error.ts';
import { delayedNote } from '../../reports/delayed.ts';
import type { DestinationOptions } from '../copy/destination.ts';
import { destinationContext, type ServiceFlags } from '../copy/destination-service.ts';
import type { Selection } from '../copy/progress.ts';
import { type CopyProgress, runCopy } from '../copy/run-copy.ts';
import { examples, integer } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { look } from '../shared/delayed-look.ts';
import { endTime, withSelection } from './read.ts';

/** For progress that goes to a log. A terminal gets every page. */
const REPORT_EVERY_MS = 10_000;

const SELECTION_FLAGS: readonly string[] = [
  'from',
  'newest',
  'until',
  'limit',
  'key',
  'filter',
  'match',
  'matchUnfiltered',
] satisfies (keyof Selection)[];

interface Options extends Selection, ServiceFlags, DestinationOptions {
  readonly source: string;
  readonly destination: string;
  readonly follow?: boolean;
  readonly name?: string;
  readonly deduplicate?: boolean;
  readonly copyBack?: boolean;
}

export function addCopy(program: Command, context: Context): void {
  withSelection(program.command('copy <source> <destination>'))
    .description('copy a stream to a stream or super stream; another run continues the copy')
    .option('-n, --limit <count>', 'stop after this many, counted over all runs', integer)
    .option('--until <time>', 'stop before this RFC 3339 time', endTime)
    .addOption(
      new Option('--create', 'create the destination stream if it is missing').conflicts(
        'superStream',
      ),
    )
    .option('--super-stream', '<destination> names a super stream')
    .option('--to-url <url>', "the destination's service (default: that of the source)")
    .option('--to-token <token>', 'bearer token for the destination (VARVE_TO_TOKEN)')
    .option('--to-sign <service>', 'like --sign, for the destination')
    .option('--to-profile <name>', 'the AWS profile that signs for the destination')
    .option('--name <name>', 'makes this a separate copy, although the selection is the same')
    .option('--deduplicate', 'let the destination skip duplicates, even if the source deduplicates')
    .option('--copy-back', 'also store the messages that were copied from the destination')
    .option('--assume-new', 'start although the destination cannot show that this copy is new')
    .addHelpText(
      'after',
      examples(
        'copy orders orders-eu --create -H region=eu',
        'copy orders orders --super-stream --follow',
        'copy orders orders --stage prod --from 1D --to-url localhost:4600 --create',
      ),
    )
    .action((source, destination, flags) => copy(context, { source, destination, ...flags }));
}

function selectionOf(options: Options): Selection {
  const { newest, from, follow, until } = options;
  if (newest !== undefined && from !== undefined)
    throw new UsageError('use either --newest or --from');
  if (follow && until !== undefined) throw new UsageError('use either --follow or --until');
  if (follow && options.copyBack) throw new UsageError('use either --follow or --copy-back');
  return Object.fromEntries(
    Object.entries(options).filter(([name]) => SELECTION_FLAGS.includes(name)),
  );
}

async function copy(context: Context, options: Options): Promise<void> {
  const { stderr } = context.host;
  // Each batch outlives a collection, so V8 would grow its young generation by over 100 MiB.
  if (context.host === process) setFlagsFromString('--semi-space-growth-factor=1');
  const signal = context.interrupt();
  const steps = runCopy({
    ...options,
    source: { context, name: options.source },
    target: { context: destinationContext(context, options), name: options.destination },
    selection: selectionOf(options),
    signal,
  });
  const report = reporter(context);
  let progress: CopyProgress = { copied: 0, duplicates: 0, next: 0, source_next: 0 };
  try {
    for await (progress of steps) report(summary(progress));
  } catch (error) {
    if (!signal.aborted) throw error;
    if (!options.follow)
      throw new Error('interrupted; run the same command to continue', { cause: error });
  } finally {
    if (stderr.isTTY) stderr.write('\r\x1b[K');
  }
  await context.print(progress, summary(progress));
  const delayed = await look(context, { stream: options.source });
  const note = delayedNote(
    delayed,
    `will still arrive in ${options.source}, after this run of the copy`,
  );
  if (note) context.warn(note);
}

function reporter(context: Context): (text: string) => void {
  const { stderr } = context.host;
  let reportedMs = performance.now();
  return (text) => {
    if (stderr.isTTY) stderr.write(`\r\x1b[K${text} `);
    if (stderr.isTTY || performance.now() - reportedMs < REPORT_EVERY_MS) return;
    reportedMs = performance.now();
    context.warn(text);
  };
}

function summary({ copied, duplicates, next, source_next: end }: CopyProgress): string {
  const noun = duplicates === 1 ? 'a duplicate' : 'duplicates';
  const skipped = duplicates > 0 ? `, ${duplicates} skipped by the destination as ${noun}` : '';
  return `${copied} copied${skipped}, at offset ${next} of ${end}`;
}
