/** `varve archive`: its flags and reports. */

import process from 'node:process';
import { setFlagsFromString } from 'node:v8';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { plural } from '../../core/plural.ts';
import { quote } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { acceptLoss } from '../archive/accept-loss.ts';
import { describeLoss } from '../archive/describe-loss.ts';
import { eraseStream } from '../archive/erase-stream.ts';
import { type Expiry, parseMaxAge } from '../archive/expire-files.ts';
import type { LossDetails } from '../archive/history.ts';
import { openStore } from '../archive/open-store.ts';
import { adoptService } from '../archive/own-service.ts';
import { runArchive } from '../archive/run-archive.ts';
import type { ArchiveStore } from '../archive/stored-files.ts';
import { verifyArchive } from '../archive/verify-archive.ts';
import { examples, notAFlag } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';

interface Flags {
  readonly streams?: string;
  readonly maxAge?: number;
  readonly adopt?: boolean;
  readonly verify?: boolean;
  readonly erase?: string;
  readonly acceptLoss?: string;
  readonly yes?: boolean;
}

interface Erasure {
  readonly name: string;
  readonly destination: string;
  readonly yes: boolean | undefined;
}

export function addArchive(program: Command, context: Context): void {
  program
    .command('archive <destination>')
    .description('copy new messages to a folder or s3:// prefix, as files for DuckDB and Athena')
    .option('--streams <pattern>', 'the streams to archive; * matches any text', notAFlag)
    .addOption(
      new Option('--max-age <duration>', 'with --streams, also remove older files of any stream')
        .argParser(maxAgeMs)
        .conflicts(['verify', 'erase', 'acceptLoss']),
    )
    .addOption(
      new Option('--verify', 'compare the files with their manifests').conflicts('streams'),
    )
    .addOption(
      new Option('--erase <stream>', 'remove the files of a deleted stream')
        .argParser(notAFlag)
        .conflicts(['streams', 'verify']),
    )
    .addOption(
      new Option('--accept-loss <pattern>', 'let --verify pass despite the losses of these streams')
        .argParser(notAFlag)
        .conflicts(['streams', 'verify', 'erase']),
    )
    .addOption(
      new Option(
        '--adopt',
        'after a restore, continue the archive from the restored service',
      ).conflicts(['streams', 'maxAge', 'verify', 'erase', 'acceptLoss']),
    )
    .option('-y, --yes', 'do not ask')
    .addHelpText(
      'after',
      examples(
        "archive s3://my-archive/audit --streams 'audit.*' --max-age 1Y --stage prod",
        'archive ./archive --verify',
        'archive ./archive --erase audit.acme',
      ),
    )
    .action(async (destination: string, flags: Flags) => {
      const { streams, verify, erase, yes } = flags;
      const store = await openStore(destination, context.host.env, context.stage?.region);
      if (streams !== undefined)
        await archive(context, store, {
          pattern: streams,
          expiry: expiryOf(context, destination, flags),
        });
      else if (flags.adopt) await adopt(context, store);
      else if (verify) await verifyFiles(context, store);
      else if (erase !== undefined)
        await eraseFiles(context, store, { name: erase, destination, yes });
      else if (flags.acceptLoss !== undefined)
        await accept(context, store, { pattern: flags.acceptLoss, yes });
      else
        throw new UsageError("add --streams with a pattern such as 'audit.*', --verify or --erase");
    });
}

function maxAgeMs(text: string): number {
  const parsed = parseMaxAge(text);
  if (parsed.kind === 'reject') throw new InvalidArgumentError(parsed.reason);
  return parsed.ms;
}

function expiryOf(
  context: Context,
  destination: string,
  { maxAge, yes }: Flags,
): Expiry | undefined {
  if (maxAge === undefined) return undefined;
  return {
    maxAgeMs: maxAge,
    confirm: (age, files) =>
      askFirst(
        context,
        `An age of ${age} removes ${plural(files, 'file')} from ${destination} for good. Set it?`,
        { yes, action: `set the age ${age}, which removes ${plural(files, 'file')}` },
      ),
  };
}

async function archive(
  context: Context,
  store: ArchiveStore,
  { pattern, expiry }: { readonly pattern: string; readonly expiry: Expiry | undefined },
): Promise<void> {
  // Each page outlives a collection, so V8 would grow its young generation by over 100 MiB.
  if (context.host === process) setFlagsFromString('--semi-space-growth-factor=1');
  const signal = context.interrupt();
  const client = context.connect(undefined, signal);
  const result = await runArchive({ client, store, pattern, signal, expiry });
  const { messages, files, streams, expired, problems } = result;
  const removal = expired > 0 ? `, and removed ${plural(expired, 'expired file')}` : '';
  for (const warning of result.warnings) context.warn(`warning: ${warning}`);
  await context.print(
    result,
    `archived ${plural(messages, 'message')} of ${plural(streams, 'stream')} in ${plural(files, 'new file')}${removal}`,
  );
  for (const problem of problems) context.warn(problem);
  if (!result.complete) throw new Error('interrupted; run the same command to continue');
  if (problems.length > 0) throw new Error(`the run had ${plural(problems.length, 'problem')}`);
}

async function adopt(context: Context, store: ArchiveStore): Promise<void> {
  const copyId = await adoptService(context.client, store);
  await context.print({ copy_id: copyId }, `the archive now belongs to ${context.target}`);
}

async function verifyFiles(context: Context, store: ArchiveStore): Promise<void> {
  const result = await verifyArchive(store);
  const { files, messages, manifests, unfinished, findings, expired, losses, erasures } = result;
  if (unfinished > 0)
    context.warn(
      `not checked: ${plural(unfinished, 'file')} that a run has reserved and not yet recorded`,
    );
  const open = losses.filter(({ status }) => status === 'open').length;
  const lines = [
    ...findings.map(({ problem, path }) => `${problem}: ${path}`),
    ...losses.map((loss) => `${loss.status} loss: ${describeLoss(loss)} (${loss.recorded_at})`),
    ...erasures.map((erasure) => `erased: ${quote(erasure.stream)} (${erasure.recorded_at})`),
  ];
  if (expired.files > 0)
    lines.push(
      `expired: ${plural(expired.messages, 'message')} in ${plural(expired.files, 'file')}`,
    );
  if (findings.length + open === 0)
    lines.push(
      `verified ${plural(messages, 'message')} in ${plural(files, 'file')}; manifest ${manifests} has the SHA-256 ${result.newest_sha256}`,
    );
  if (context.options.json) await context.print(result);
  else for (const line of lines) await context.print({}, line);
  if (findings.length > 0)
    throw new Error(
      `the archive differs from its manifests in ${plural(findings.length, 'place')}`,
    );
  if (open > 0)
    throw new Error(
      `the archive lacks messages in ${plural(open, 'place')}; to put that on record, run --accept-loss with the stream's name`,
    );
}

async function accept(
  context: Context,
  store: ArchiveStore,
  { pattern, yes }: { readonly pattern: string; readonly yes: boolean | undefined },
): Promise<void> {
  const confirm = async (losses: readonly LossDetails[]): Promise<void> => {
    for (const loss of losses) context.warn(describeLoss(loss));
    await askFirst(context, 'Accept this for good?', { yes, action: 'accept' });
  };
  const losses = await acceptLoss({ store, pattern, confirm });
  await context.print({ losses }, `accepted losses in ${plural(losses.length, 'place')}`);
}

async function askFirst(
  context: Context,
  question: string,
  { yes, action }: { readonly yes: boolean | undefined; readonly action: string },
): Promise<void> {
  if (!yes && !context.asks(yes))
    throw new UsageError(`there is no terminal to ask on; add --yes to ${action}`);
  await context.ask(question, yes);
}

async function eraseFiles(
  context: Context,
  store: ArchiveStore,
  { name, destination, yes }: Erasure,
): Promise<void> {
  const confirm = (files: number): Promise<void> =>
    askFirst(
      context,
      `${quote(name)} does not exist on ${context.target}. Erase its ${plural(files, 'file')} from ${destination} for good?`,
      { yes, action: 'erase' },
    );
  const files = await eraseStream({ client: context.client, store, name, confirm });
  await context.print({ stream: name, files }, `erased ${plural(files, 'file')} of ${name}`);
}
