/** Makes a change that can remove or repeat messages, but only once the user has accepted that loss (SPEC T39, T61). */
import type { Preview, RefusalOptions, Removals, Repeat } from '../../client/connect.ts';
import { type Extent, extentOfRemovals, hasOutgrown, RECOUNT_NOTE } from '../../reports/extent.ts';
import { mayRemove, removalNotes, repeatNote } from '../../reports/removals.ts';
import { asFields } from '../../wire/fields.ts';

/** What the user must accept before an action goes on. A run that returns this has changed nothing. */
export interface Question {
  readonly cautions: readonly string[];
  /** The messages that would be removed or repeated. */
  readonly loss?: Extent;
}

export interface Change {
  /** Returns the confirmation. */
  save(consent: RefusalOptions): Promise<string>;
  /** Set if the change can remove messages. Only a service of 0.12.0 is asked, because it does not refuse. */
  preview?: (() => Promise<Preview>) | undefined;
}

interface Loss {
  readonly removals: Removals;
  readonly repeats?: readonly Repeat[];
}

/** Counts again when the user has accepted a question, and returns a new one if the loss has outgrown it. */
export async function saveAsking(
  { save, preview }: Change,
  accepted: Question | undefined,
  signal: AbortSignal,
): Promise<string | Question> {
  let loss: Loss;
  try {
    return await save(preview ? { requireRefusal: true } : {});
  } catch (error) {
    const { code, status, message, details } = asFields(error);
    if (code === 'would_remove') loss = details as Loss;
    else if (preview && status === 400 && /\baccept_loss\b/.test(`${message}`))
      loss = await preview();
    else throw error;
  }
  signal.throwIfAborted();
  const question = questionOf(loss);
  const isAccepted = !hasOutgrown(accepted?.loss ?? {}, question.loss);
  if (!isAccepted) return question;
  return await save({ acceptLoss: mayRemove(loss.removals) || Boolean(loss.repeats?.length) });
}

function questionOf({ removals, repeats = [] }: Loss): Required<Question> {
  const repeated = repeats.flatMap(({ name, delivered_by: other, messages }) => [
    [`target of ${name} ${other}`, 1],
    [`repeats of ${name} ${other}`, messages],
  ]);
  return {
    cautions: [...removalNotes(removals), ...repeats.map(repeatNote), RECOUNT_NOTE],
    loss: { ...extentOfRemovals(removals), ...Object.fromEntries(repeated) },
  };
}
