/** The figures that a user agrees to, for a change that cannot be bounded to the messages that were counted (SPEC CF7). */
import type { Removals } from '../client/connect.ts';

/** A number for each kind of message that a change takes, and 1 for each resource that it concerns. */
export type Extent = Readonly<Record<string, number>>;

/** Without a margin, a change to a busy resource could never be confirmed. */
const GROWTH_MAX = 1.1;

export const RECOUNT_NOTE =
  'If this has grown by over a tenth when you confirm, you are asked again';

export function hasOutgrown(shown: Extent, now: Extent): boolean {
  return Object.entries(now).some(([name, count]) => count > (shown[name] ?? 0) * GROWTH_MAX);
}

export function extentOfRemovals({ resources, later, complete }: Removals): Extent {
  const entries = resources.flatMap(({ kind, name, messages }) => [
    [`${kind} ${name}`, 1],
    [`messages of ${kind} ${name}`, messages],
  ]);
  const named = later.map(({ kind, name }) => [`${kind} ${name}`, 1]);
  return { ...Object.fromEntries([...entries, ...named]), uncounted: complete ? 0 : 1 };
}
