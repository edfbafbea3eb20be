/** The work that an import does for one entry, and how it is reported (SPEC POL7). */

import type { Section } from '../../core/policies/definitions.ts';
import { compareFields, type Fields } from '../../core/values/field-table.ts';
import type { Warning } from '../../core/warnings/warning.ts';

export interface DefinitionChange {
  readonly section: Section | 'push';
  readonly name: string;
  readonly action: 'create' | 'update';
  readonly before: Fields | null;
  readonly after: Fields;
  /** A step adds these counts when it runs or previews (SPEC GS1, GS2). */
  backlog?: number | undefined;
  dead_left_behind?: number | undefined;
}

export interface Step {
  readonly changes: readonly DefinitionChange[];
  /** Filled when the step runs or previews. */
  readonly warnings?: readonly Warning[];
  /** Throws if the step is impossible. Runs before the import changes anything. */
  check?(): Promise<void>;
  /** Replaces `run` in a dry run. */
  preview?(): Promise<void>;
  run(): Promise<unknown>;
}

export function change(
  section: DefinitionChange['section'],
  name: string,
  [before, after]: readonly [Fields | undefined, Fields],
): DefinitionChange {
  return { section, name, action: before ? 'update' : 'create', before: before ?? null, after };
}

/** Empty if nothing differs. */
export function difference(
  section: Section,
  name: string,
  [before, after]: readonly [Fields | undefined, Fields],
): DefinitionChange[] {
  if (before && compareFields(after, before) === undefined) return [];
  return [change(section, name, [before, after])];
}
