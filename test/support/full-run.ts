/** `npm run test:full` sets this variable, which adds variants, large sizes and further seeds. */
import process from 'node:process';

export const IS_FULL = Boolean(process.env['VARVE_TEST_FULL']);

/** Set by `.ci/run`. A suite that is started by hand runs whole. */
export const IS_SHORT = Boolean(process.env['VARVE_TEST_SHORT']);

/** All variants in the full run. Otherwise one, so that the rows of a table cover them together. */
export function variantsFor<Variant>(
  row: number,
  variants: readonly Variant[],
): readonly Variant[] {
  return IS_FULL ? variants : [variants[row % variants.length]];
}

/** For a costly table whose rules other tests check on both stores. `.ci/run` takes only this one. */
export function storesOr(store: 'embedded' | 'aws'): readonly string[] {
  return IS_SHORT ? [store] : ['embedded', 'aws'];
}
