/** `varve archive`: its flags and reports. */

import process from 'node:process';
import { setFlagsFromString } from 'node:v8';
import { type Command, Option } from 'commander';
import { plural } from '../../core/plural.ts';
import { quote } from '../../core/quote.ts';
import { UsageError } from '../../core/usage-error.ts';
import { eraseStream } from '../archive/erase-stream.ts';
import { openStore } from '../archive/open-store.ts';
import { runArchive } from '../archive/run-archive.ts';
import type { ArchiveStore } from '../archive/stored-files.ts';
import { verifyArchive } from '../archive/verify-archive.ts';
import { examples, notAFlag } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';

interface Flags {
  readonly streams?: string;
  readonly verify?: boolean;
  readonly erase?: string;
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
      new Option('--verify', 'compare the files with their manifests').conflicts('streams'),
    )
    .addOption(
      new Option('--erase <stream>', 'remove the files of a deleted stream')
        .argParser(notAFlag)
        .conflicts(['streams', 'verify']),
    )
    .option('-y, --yes', 'erase without asking')
    .addHelpText(
      'after',
      examples(
        "archive s3://my-archive/audit --streams 'audit.*' --stage prod",
        'archive ./archive --verify',
        'archive ./archive --erase audit.acme',
      ),
    )
    .action(async (destination: string, { streams, verify, erase, yes }: Flags) => {
      const store = await openStore(destination, context.host.env, context.stage?.region);
      if (streams !== undefined) await archive(context, store, streams);
      else if (verify) await verifyFiles(context, store);
      else if (erase !== undefined)
        await eraseFiles(context, store, { name: erase, destination, yes });
      else
        throw new UsageError("add --streams with a pattern such as 'audit.*', --verify or --erase");
    });
}

async function archive(context: Context, store: ArchiveStore, pattern: string): Promise<void> {
  // Each page outlives a collection, so V8 would grow its young generation by over 100 MiB.
  if (context.host === process) setFlagsFromString('--semi-space-growth-factor=1');
  const signal = context.interrupt();
  const client = context.connect(undefined, signal);
  const result = await runArchive({ client, store, pattern, signal });
  const { messages, files, streams, problems } = result;
  for (const warning of result.warnings) context.warn(`warning: ${warning}`);
  await context.print(
    result,
    `archived ${plural(messages, 'message')} of ${plural(streams, 'stream')} in ${plural(files, 'new file')}`,
  );
  for (const problem of problems) context.warn(problem);
  if (!result.complete) throw new Error('interrupted; run the same command to continue');
  if (problems.length > 0) throw new Error(`the run had ${plural(problems.length, 'problem')}`);
}

async function verifyFiles(context: Context, store: ArchiveStore): Promise<void> {
  const result = await verifyArchive(store);
  const { files, messages, manifests, unfinished, findings } = result;
  if (unfinished > 0)
    context.warn(
      `not checked: ${plural(unfinished, 'file')} that a run has reserved and not yet recorded`,
    );
  if (findings.length === 0)
    return await context.print(
      result,
      `verified ${plural(messages, 'message')} in ${plural(files, 'file')}; manifest ${manifests} has the SHA-256 ${result.newest_sha256}`,
    );
  if (context.options.json) await context.print(result);
  else for (const { problem, path } of findings) await context.print({}, `${problem}: ${path}`);
  throw new Error(`the archive differs from its manifests in ${plural(findings.length, 'place')}`);
}

async function eraseFiles(
  context: Context,
  store: ArchiveStore,
  { name, destination, yes }: Erasure,
): Promise<void> {
  const confirm = async (files: number): Promise<void> => {
    if (!yes && !context.asks(yes))
      throw new UsageError(
        'nothing was erased, because there is no terminal to ask on; add --yes to erase',
      );
    await context.ask(
      `${quote(name)} does not exist on ${context.target}. Erase its ${plural(files, 'file')} from ${destination} for good?`,
      yes,
    );
  };
  const files = await eraseStream({ client: context.client, store, name, confirm });
  await context.print({ stream: name, files }, `erased ${plural(files, 'file')} of ${name}`);
}
