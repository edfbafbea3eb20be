/** `npm run test:full` sets this variable, which adds variants, large sizes and further seeds. */
import process from 'node:process';

export const IS_FULL = Boolean(process.env['VARVE_TEST_FULL']);

/** All variants in the full run. Otherwise one, so that the rows of a table cover them together. */
export function variantsFor<Variant>(
  row: number,
  variants: readonly Variant[],
): readonly Variant[] {
  return IS_FULL ? variants : [variants[row % variants.length]];
}
