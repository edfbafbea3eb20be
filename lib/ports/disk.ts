/** The disk of a data folder (SPEC FD3, FD7, FD27-FD30). */

export interface DiskSpace {
  readonly freeBytes: number;
  /** Publishes leave this much free. */
  readonly reservedBytes: number;
  /** How much more a publish needs, judged by the size of the latest that was refused. 0 if it fits. */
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
