/** Says what a change would remove before a command makes it, and lets the user stop it (SPEC T36, T37, T52, T53). */
import type { Command } from 'commander';
import { ClientError } from '../../client/client-error.ts';
import type { Client, ImportResult, Preview, Removals } from '../../client/connect.ts';
import { removalNotes } from '../../health/removals.ts';
import type { Context } from './context.ts';
import { canCountDown, countDown } from './countdown.ts';
import { type Subject, warnOfDefinitions, warnOfSettings } from './warn-first.ts';

interface GuardFlags {
  readonly dryRun?: boolean | undefined;
  readonly yes?: boolean | undefined;
}

interface GuardedChange {
  preview(client: Client): Promise<Preview>;
  /** Makes the change and prints its result. */
  run(): Promise<void>;
}

interface Updatable<Settings> {
  previewUpdate(settings: Settings): Promise<Preview>;
  update(settings: Settings): Promise<object>;
}

interface Update<Settings> extends GuardFlags {
  open(client: Client): Updatable<Settings>;
  readonly subject: Subject;
  readonly settings: Settings;
  readonly summary: string;
}

/** A failed preview must not hold up its command for long. */
const PREVIEW_ATTEMPTS = 2;
const TOO_OLD = 'the service is too old to count what a change removes; that needs 0.10.0 or later';
const ONLY_ESTIMATED =
  "the service is too old to rule out a loss: it estimates a queue's bytes from a sample, and does not say what can go later; that needs a service newer than 0.10.0";

export function withGuard(command: Command): Command {
  return command
    .option('--dry-run', 'show what would happen and which messages would go, but change nothing')
    .option('-y, --yes', 'do not count down on a terminal before messages are removed');
}

export async function updateGuarded<Settings extends object>(
  context: Context,
  { open, subject, settings, summary, ...flags }: Update<Settings>,
): Promise<void> {
  await warnOfSettings(context, settings, subject);
  await runGuarded(context, flags, {
    preview: (client) => open(client).previewUpdate(settings),
    run: async () => context.print(await open(context.client).update(settings), summary),
  });
}

export async function runGuarded(
  context: Context,
  { dryRun, yes }: GuardFlags,
  { preview, run }: GuardedChange,
): Promise<void> {
  if (dryRun) return await printPreview(context, await preview(context.client).catch(explainOlder));
  await announceRemovals(context, (await tryPreview(context, preview))?.removals, yes);
  await run();
}

/** Call before an import. Throws only if the user stops the command. */
export async function guardImport(
  context: Context,
  json: string,
  { yes, ...options }: Pick<GuardFlags, 'yes'> & Parameters<Client['definitions']['apply']>[1],
): Promise<void> {
  const planned = await tryPreview(context, (client) =>
    client.definitions.apply(json, { ...options, dryRun: true }),
  );
  if (planned) await warnOfImport(context, json, planned);
  await announceRemovals(context, planned?.removals, yes);
}

/** On standard error, because scripts read the changes that a dry run prints. */
export async function noteDryImport(
  context: Context,
  json: string,
  result: ImportResult,
): Promise<void> {
  await warnOfImport(context, json, result);
  for (const note of result.removals ? dryRunNotes(result.removals) : []) context.warn(note);
}

/** Empty only if it is certain that no message would go. */
function dryRunNotes(removals: Removals): readonly string[] {
  const notes = removalNotes(removals, Number.POSITIVE_INFINITY);
  return removals.later === undefined ? [...notes, ONLY_ESTIMATED] : notes;
}

async function warnOfImport(context: Context, json: string, planned: ImportResult): Promise<void> {
  await warnOfDefinitions(context, json, planned);
  if (planned.removals === undefined) context.warn(TOO_OLD);
}

/** Never fails. The change itself reports a wrong request or a missing permission. */
async function tryPreview<Result>(
  context: Context,
  preview: (client: Client) => Promise<Result>,
): Promise<Result | undefined> {
  try {
    return await preview(context.connect(PREVIEW_ATTEMPTS));
  } catch (error) {
    if (isUnknownRoute(error)) context.warn(TOO_OLD);
    if (error instanceof ClientError && (error.status === 429 || (error.status ?? 0) >= 500))
      context.warn(`could not find out whether the change removes messages: ${error.message}`);
    return undefined;
  }
}

/** Throws if the user stops the command. */
async function announceRemovals(
  context: Context,
  removals: Removals | undefined,
  yes: boolean | undefined,
): Promise<void> {
  if (removals === undefined) return;
  for (const note of removalNotes(removals)) context.warn(note);
  const mayRemove = removals.resources.length > 0 || !removals.complete;
  if (yes || !mayRemove || !canCountDown(context.host)) return;
  context.warn(`on ${context.target}, removed messages cannot be brought back`);
  if (!(await countDown(context.host))) throw new Error('cancelled');
}

async function printPreview(context: Context, preview: Preview): Promise<void> {
  if (context.options.json) return await context.print({ dry_run: true, ...preview });
  const notes = dryRunNotes(preview.removals);
  for (const note of notes) await context.print({}, note);
  await context.print(
    {},
    `${notes.length > 0 ? 'nothing was changed' : 'no message would be removed'} (dry run)`,
  );
}

function isUnknownRoute(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'not_found';
}

function explainOlder(error: unknown): never {
  if (!isUnknownRoute(error)) throw error;
  throw new Error('--dry-run needs a service newer than 0.9.0; nothing was changed');
}
