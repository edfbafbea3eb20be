/** The disk of a data folder (SPEC FD3, FD7, FD27-FD30). */

export interface DiskSpace {
  readonly freeBytes: number;
  /** Publishes leave this much free. */
  readonly reservedBytes: number;
  /** The size of the latest commit of publishes that was refused, or 0. */
  readonly refusedBytes: number;
  /** How much more such a commit needs. 0 if it fits. */
  readonly missingForPublish: number;
  /** The same for dead letters, which may use half of the reserve. */
  readonly missingForDeadLetters: number;
}

export interface Disk {
  /** Rejects while the disk fails every write. */
  checkWrites(): Promise<void>;
  space(): DiskSpace;
  /** Dead letters are copied in steps of this size, so that each step fits in their part of the reserve. */
  deadLetterStepBytes(): number;
}
