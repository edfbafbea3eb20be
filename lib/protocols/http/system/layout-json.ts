/** The table's layout as the overview and `varve upgrade --json` show it. */
import type { LayoutState } from '../../../core/layout.ts';

export interface LayoutJson extends Omit<LayoutState, 'writableAtMs'> {
  readonly writable_at: number | null;
}

export function layoutJson({ writableAtMs, ...state }: LayoutState): LayoutJson {
  return { ...state, writable_at: writableAtMs ?? null };
}
