/** Runs group tests on each store. */
import { inProcess } from '../api-test.ts';
import type { StoreKind } from '../memory-store.ts';

export const STORES = ['embedded', 'aws'] as const;

export function groupTest(store: StoreKind) {
  return inProcess('its hand on the clock').extend('apiOptions', { store });
}
