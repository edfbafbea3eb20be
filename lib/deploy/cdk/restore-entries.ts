/** Applies the entries of a rollback, and leaves out only those that the stage refuses (SPEC CDK9). */

import { ClientError, type Removals } from '../../client/connect.ts';
import { type ConsentOptions, isRefusedLoss } from '../../client/resources/consent.ts';
import type { Changes, Fields } from './definitions.ts';

type Apply = (changes: Changes, consent?: ConsentOptions) => Promise<void>;

/** An earlier release may have accepted settings that are now refused (SPEC IN31). The other entries still return. */
export async function restore(changes: Changes, apply: Apply): Promise<void> {
  try {
    await applyWithoutRemoving(changes, apply);
  } catch (error) {
    const fields = error instanceof ClientError && error.details['fields'];
    if (Array.isArray(fields)) await applyWithoutRemoving(withoutEntriesOf(changes, fields), apply);
    throw error;
  }
}

async function applyWithoutRemoving(changes: Changes, apply: Apply): Promise<void> {
  try {
    await applyWithRepeats(changes, apply);
  } catch (error) {
    if (!isRefusedLoss(error)) throw error;
    // The refusal names the resources that would lose messages, but not the entries that cause it.
    await applyEach(Object.values(changes).flat(2), changes, apply);
  }
}

/** A repeat loses nothing. The consent would also cover a removal, so it is not given while any limit tightens. */
async function applyWithRepeats(changes: Changes, apply: Apply): Promise<void> {
  try {
    await apply(changes);
  } catch (error) {
    if (!isRefusedLoss(error)) throw error;
    const { resources, later, complete } = error.details['removals'] as Removals;
    if (resources.length > 0 || later.length > 0 || !complete) throw error;
    await apply(changes, { acceptLoss: true });
  }
}

/** An entry may need a later one, so the refused entries are tried again while any other succeeds. */
async function applyEach(
  entries: readonly Fields[],
  changes: Changes,
  apply: Apply,
): Promise<void> {
  const refused = new Map<Fields, ClientError>();
  for (const entry of entries) {
    const alone = filtered(changes, (one) => one === entry);
    await applyWithRepeats(alone, apply).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.retryable || error.status === 403) throw error;
      refused.set(entry, error);
    });
  }
  if (refused.size === 0) return;
  if (refused.size < entries.length) return await applyEach([...refused.keys()], changes, apply);
  throw new Error([...refused.values()].map(({ message }) => message).join('\n'));
}

/** A field is a path in the imported document, such as `queues[2].lease`. */
function withoutEntriesOf(changes: Changes, fields: readonly unknown[]): Changes {
  const refused = new Set(fields.map((field) => String(field).split('.')[0]));
  return filtered(changes, (_, path) => !refused.has(path));
}

function filtered(changes: Changes, isKept: (entry: Fields, path: string) => boolean): Changes {
  const sections = Object.entries(changes).map(([section, positions]) => {
    let at = 0;
    const kept = positions.map((entries) =>
      entries.filter((entry) => isKept(entry, `${section}[${at++}]`)),
    );
    return [section, kept];
  });
  return Object.fromEntries(sections);
}
