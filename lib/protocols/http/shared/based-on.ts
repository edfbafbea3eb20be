/** Refuses an edit that would overwrite a change that its author has not seen (SPEC CF3). */

import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import type { Principal } from '../../../core/access/permission.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import { abridged } from '../../../wire/basis.ts';
import { asFields, type Fields, isFields } from '../../../wire/fields.ts';
import { hideSettings } from '../access/hide-settings.ts';
import { lazy } from '../schemas/lazy.ts';
import { stringify } from './response.ts';

export const basedOnQuery = lazy(() =>
  z.strictObject({
    based_on: z
      .string()
      .refine((text) => isFields(parsedOrUndefined(text)), 'must be a JSON object of settings')
      .optional()
      .meta({
        description:
          'The settings as you read them, as a JSON object. If the request would replace a value that has changed since, it gets 409 `settings_mismatch`.',
      }),
  }),
);

function parsedOrUndefined(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

interface Edit {
  readonly query: { readonly based_on?: string | undefined };
  readonly principal: Principal;
}

/**
 * Call the result before each attempt to write. `show` gives the settings as a description does. A setting that the write
 * leaves as it is cannot conflict, so a repeated request passes.
 */
export function basisCheck<Settings>(
  { query, principal }: Edit,
  show: (settings: Settings) => object,
): (before: Settings, after: Settings) => void {
  const basis = query.based_on === undefined ? undefined : asFields(JSON.parse(query.based_on));
  const shown = (settings: Settings): Fields => JSON.parse(stringify(show(settings)));
  return (before, after) => {
    if (basis === undefined) return;
    const [stored, wanted] = [shown(before), shown(after)];
    // Comparing a hidden name would confirm a guess.
    const visible = hideSettings(principal, stored);
    const hasChanged = (name: string): boolean =>
      differs(visible[name], basis[name]) && differs(abridged(visible[name]), basis[name]);
    const field = Object.keys({ ...stored, ...wanted }).find(
      (name) => differs(stored[name], wanted[name]) && hasChanged(name),
    );
    if (field === undefined) return;
    const actual = JSON.stringify(visible[field]) ?? 'not set';
    throw new LogError(
      `${field} has changed since you read it, and is now ${actual}; read the settings again, and repeat your change`,
      { code: 'settings_mismatch', details: { field } },
    );
  };
}

function differs(one: unknown, other: unknown): boolean {
  return !isDeepStrictEqual(one ?? null, other ?? null);
}
