/** Makes a change that can remove or repeat messages, but only once the user has accepted that loss (SPEC T39, T52, T61). */
import type { ConsentOptions, Preview, Removals, Repeat } from '../../client/connect.ts';
import { type Extent, extentOfRemovals, hasOutgrown, RECOUNT_NOTE } from '../../reports/extent.ts';
import { removalNotes, repeatNote } from '../../reports/removals.ts';
import { asFields } from '../../wire/fields.ts';

/** What the user must accept before an action goes on. A run that returns this has changed nothing. */
export interface Question {
  readonly cautions: readonly string[];
  /** The messages that would be removed or repeated. */
  readonly loss?: Extent;
}

export interface Change {
  /** Returns the confirmation. */
  save(consent: ConsentOptions): Promise<string>;
  /** Set if the change can remove messages. */
  preview?: (() => Promise<Preview>) | undefined;
}

interface Loss {
  readonly removals: Removals;
  readonly repeats?: readonly Repeat[];
}

/**
 * Counts again when the user has accepted a question, and returns a new one if the loss has outgrown it.
 * It does not wait for a refusal, because a later loss is not refused, and 0.12.0 refuses none.
 */
export async function saveAsking(
  { save, preview }: Change,
  accepted: Question | undefined,
  signal: AbortSignal,
): Promise<string | Question> {
  const unaccepted = (loss: Loss): Question | undefined => {
    signal.throwIfAborted();
    const question = questionOf(loss);
    return hasOutgrown(accepted?.loss ?? {}, question.loss) ? question : undefined;
  };
  const foreseen = preview && unaccepted(await preview());
  if (foreseen) return foreseen;
  try {
    return await save({});
  } catch (error) {
    const { code, details } = asFields(error);
    if (code !== 'would_remove') throw error;
    return unaccepted(details as Loss) ?? (await save({ acceptLoss: true }));
  }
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
