/** Tells which stored structures may be written while older builds can share the store (PROTOCOL R27). */

export interface LayoutState {
  /** The stored layout. Builds that do not support it stop. */
  readonly version: number;
  /** The newest layout whose structures may be written now. */
  readonly writable: number;
  /** The newest layout of this build. */
  readonly supported: number;
  /** While an upgrade is waiting for older builds to stop: when `version` becomes writable. */
  readonly writableAtMs?: number;
}

export interface Layout {
  /**
   * Whether this layout's structures may be introduced. Makes no request of its own. Instances can briefly disagree,
   * so structures that already exist must be read and preserved whatever this returns. Pass an entry of `LAYOUT_OF`.
   */
  writable(layout: number): Promise<boolean>;

  /** Reads the current state. Undefined for a store without layouts. */
  state(): Promise<LayoutState | undefined>;
}

/** For a store that no other build can share, such as a data folder. */
export const UNSHARED_LAYOUT: Layout = {
  writable: async () => true,
  state: async () => undefined,
};
