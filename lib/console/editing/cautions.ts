/** What a dialog says before it saves a change: its warnings, and the messages that would go (SPEC T39). */
import type { Preview } from '../../client/connect.ts';
import { removalNotes } from '../../health/removals.ts';
import { asFields } from '../../wire/fields.ts';

/** `warnings` are those that the console has found itself. The preview can repeat them. */
export async function cautionsOf(
  preview: Promise<Preview> | undefined,
  warnings: NonNullable<Preview['warnings']> = [],
): Promise<readonly string[]> {
  const all = [...warnings];
  let notes: readonly string[] = [];
  try {
    const previewed = await preview;
    all.push(...(previewed?.warnings ?? []));
    if (previewed) notes = removalNotes(previewed.removals);
  } catch (error) {
    // The change itself reports a wrong request or a missing permission, and an older service has no preview.
    const status = Number(asFields(error)['status']);
    if (status === 429 || status >= 500)
      notes = ['the service could not find out whether this removes messages'];
  }
  // A warning can start with a field's name, which a notice would capitalize.
  return [...new Set(all.map(({ message }) => `Warning: ${message}`)), ...notes];
}
