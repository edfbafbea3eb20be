/** The client sends `6min` as `6m`, so the service warns of a unit that the caller has spelled out (SPEC T55). */
import { asFields } from '../../wire/fields.ts';
import { apiNames, type Warning, warningsOf } from '../options.ts';

const UNIT_WORD = /[a-z]{2}$/i;

/** Removes those warnings from the response to `body`. JSON text is sent as it is, and so keeps them. */
export function withoutSpelledUnits<Result>(
  response: Result,
  body: object | string | undefined,
): Result {
  const all = warningsOf(response);
  if (all.length === 0 || typeof body !== 'object') return response;
  const isSpelled = ({ code, field }: Warning): boolean => {
    if (code !== 'ambiguous_unit') return false;
    const written = field
      .split('.')
      .reduce<unknown>((parent, name) => asFields(parent)[name], apiNames(body));
    return typeof written === 'string' && UNIT_WORD.test(written);
  };
  const warnings = all.filter((warning) => !isSpelled(warning));
  if (warnings.length === all.length) return response;
  const { warnings: _, ...others } = asFields(response);
  return (warnings.length > 0 ? { ...others, warnings } : others) as Result;
}
