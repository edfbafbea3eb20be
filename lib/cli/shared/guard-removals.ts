/** Says what a change would remove before a command makes it, and asks (SPEC T36, T37, T52, T53, T61). */

import type { Command } from 'commander';
import type { Client, ImportResult, Preview, Removals } from '../../client/connect.ts';
import { type ConsentOptions, isRefusedLoss } from '../../client/resources/consent.ts';
import type { ChangeOptions } from '../../client/resources/resource.ts';
import { UsageError } from '../../core/usage-error.ts';
import { optional, withoutHttpAdvice } from '../../reports/loading.ts';
import { isFailedPreview, mayRemove, removalNotes, repeatNote } from '../../reports/removals.ts';
import { asFields } from '../../wire/fields.ts';
import type { Context } from './context.ts';

interface GuardFlags {
  readonly dryRun?: boolean | undefined;
  readonly yes?: boolean | undefined;
}

interface GuardedChange {
  preview(client: Client): Promise<Preview>;
  /** Makes the change and prints its result. */
  run(consent: ConsentOptions): Promise<void>;
}

interface Updatable<Settings> {
  previewUpdate(settings: Settings): Promise<Preview>;
  update(settings: Settings, options: ChangeOptions): Promise<object>;
  describe(): Promise<{ readonly settings: object }>;
  /** A group's description with the settings in the API's spelling. */
  info?(): Promise<{ readonly settings: object }>;
}

interface Update<Settings> extends GuardFlags {
  open(client: Client): Updatable<Settings>;
  readonly settings: Settings;
  readonly summary: string;
}

/** A failed preview must not hold up its command for long. */
const PREVIEW_ATTEMPTS = 2;

export function withGuard(command: Command): Command {
  return command
    .option('--dry-run', 'show what would happen and which messages would go, but change nothing')
    .option('-y, --yes', 'make the change without asking, even if it removes messages');
}

export async function updateGuarded<Settings extends object>(
  context: Context,
  { open, settings, summary, ...flags }: Update<Settings>,
): Promise<void> {
  const resource = open(context.client);
  // A question can stay open while somebody else changes the same setting (SPEC CF3).
  const read = context.asks(flags.yes || flags.dryRun)
    ? await optional(resource.info?.() ?? resource.describe())
    : undefined;
  await runGuarded(context, flags, {
    preview: (client) => open(client).previewUpdate(settings),
    run: async (consent) => {
      const options = { basedOn: read?.settings, ...consent };
      await context.print(await resource.update(settings, options), summary);
    },
  });
}

export async function runGuarded(
  context: Context,
  { dryRun, yes }: GuardFlags,
  { preview, run }: GuardedChange,
): Promise<void> {
  if (dryRun) return await printPreview(context, await preview(context.client));
  await runAsking(context, await guard(context, preview, yes), run);
}

/** Asks if the service refuses a loss that the user has not accepted yet. */
export async function runAsking<Result>(
  context: Context,
  isAccepted: boolean | undefined,
  run: (consent: ConsentOptions) => Promise<Result>,
): Promise<Result> {
  try {
    return await run({ acceptLoss: isAccepted });
  } catch (error) {
    if (isAccepted || !isRefusedLoss(error)) throw error;
    context.warn(withoutHttpAdvice(error));
    await askToAccept(context, 'remove or repeat');
    return await run({ acceptLoss: true });
  }
}

/** Call before an import. Throws if it may remove or repeat messages, and the user has not agreed. Returns whether they have. */
export async function guardImport(
  context: Context,
  json: string,
  { yes, ...options }: Pick<GuardFlags, 'yes'> & Parameters<Client['definitions']['apply']>[1],
): Promise<boolean> {
  return await guard(
    context,
    (client) => client.definitions.apply(json, { ...options, dryRun: true }),
    yes,
  );
}

/** On standard error, because scripts read the changes that a dry run prints. */
export function noteDryImport(context: Context, { removals, repeats = [] }: ImportResult): void {
  for (const note of removals ? dryRunNotes(removals) : []) context.warn(note);
  for (const repeat of repeats) context.warn(repeatNote(repeat));
}

/** Empty only if it is certain that no message would go. */
function dryRunNotes(removals: Removals): readonly string[] {
  return removalNotes(removals, Number.POSITIVE_INFINITY);
}

/**
 * Throws unless it is certain that no message goes or repeats, or the user agrees. Returns whether they have agreed.
 * It does not wait for a refusal, because 0.12.0 would make the change.
 */
async function guard(
  context: Context,
  preview: (client: Client) => Promise<Pick<ImportResult, 'removals' | 'repeats'>>,
  yes: boolean | undefined,
): Promise<boolean> {
  const planned = await preview(context.connect(PREVIEW_ATTEMPTS)).catch((error: unknown) => {
    if (isFailedPreview(error))
      context.warn(
        `could not find out whether the change removes messages: ${asFields(error)['message']}`,
      );
    // The request is wrong or not permitted. With `--yes`, the change itself reports that.
    else if (!yes) throw error;
  });
  const { removals, repeats = [] } = planned ?? {};
  for (const note of removals ? removalNotes(removals) : []) context.warn(note);
  for (const repeat of repeats) context.warn(repeatNote(repeat));
  if (yes) return true;
  const removes = removals === undefined || mayRemove(removals);
  if (!removes && repeats.length === 0) return false;
  await askToAccept(context, removes ? 'remove' : 'repeat');
  return true;
}

const QUESTIONS = {
  remove: 'Removed messages cannot be brought back. Make the change?',
  repeat: 'The target will get those messages again. Make the change?',
  'remove or repeat': 'Make the change anyway?',
};

async function askToAccept(context: Context, effect: keyof typeof QUESTIONS): Promise<void> {
  if (!context.asks(false))
    throw new UsageError(
      `nothing was changed, because the change may ${effect} messages and there is no terminal to ask on; add --yes to make it`,
    );
  await context.confirm(QUESTIONS[effect], false);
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
