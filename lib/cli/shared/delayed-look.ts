/** Shows delayed and kept messages in the output and the questions of other commands (SPEC L24, DL27). */
import type { Client, DelayedSelection } from '../../client/connect.ts';
import {
  type DelayedLook,
  delayedSummary,
  type FATES,
  lookAtDelayed,
} from '../../reports/delayed.ts';
import { removalEffects } from '../../reports/deletion.ts';
import type { Context } from './context.ts';

/** One attempt, so that a failing look does not hold up its command. */
function lookingClient(context: Context): Client {
  // The command itself reports a wrong name.
  context.ignoreWarning('ambiguous_name', 'stream');
  for (const field of ['stream', 'queue', 'exchange', 'super_stream'])
    context.ignoreWarning('unknown_name', field);
  return context.connect(1);
}

export function look(context: Context, selection: DelayedSelection): Promise<DelayedLook> {
  return lookAtDelayed(lookingClient(context), selection);
}

/** The field `delayed` of a description. */
export async function delayedField(
  context: Context,
  selection: DelayedSelection,
): Promise<DelayedLook | string> {
  const found = await look(context, selection);
  return context.options.json ? found : delayedSummary(found, (ms) => new Date(ms).toISOString());
}

interface Removal {
  readonly of: DelayedSelection;
  readonly action: keyof typeof FATES;
  readonly yes: boolean | undefined;
}

export async function confirmRemoval(
  context: Context,
  question: string,
  { of, action, yes }: Removal,
): Promise<void> {
  if (!context.asks(yes)) return;
  const { notes } = await removalEffects(lookingClient(context), of, action);
  await context.confirm([question, ...notes].join(' '), yes);
}
