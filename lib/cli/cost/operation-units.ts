/**
 * The billable requests and capacity units of each AWS store operation. The cost-budget tests in test/aws verify
 * every entry against the store.
 */

/** S3 requests and DynamoDB capacity units. Deleting an object is free; deleting an item costs a write unit. */
export interface Units {
  readonly puts: number;
  readonly gets: number;
  readonly writeUnits: number;
  readonly readUnits: number;
}

const NONE: Units = { puts: 0, gets: 0, writeUnits: 0, readUnits: 0 };

function units(some: Partial<Units>): Units {
  return { ...NONE, ...some };
}

/** The number of refs at which the tail spills into the index. */
export const PUBLISHES_PER_SPILL = 16;
/** The same for express refs, in a tail with at most one named publisher. */
export const EXPRESS_PUBLISHES_PER_SPILL = 32;
/** Publishers evicted from the tail in one batch. */
export const PUBLISHERS_PER_EVICTION = 16;
/** A tail has fewer publishers than this after every publish. */
export const PUBLISHERS_IN_TAIL_MAX = 31;
/** Per stream. Older publishers are treated as new. */
export const PUBLISHERS_MAX = 255;
const PUBLISHERS_IN_FIRST_UNIT = 12;
const PUBLISHERS_PER_UNIT = 25;

export const OPERATION_UNITS = {
  /** One request of any number of messages, or several that were committed together. */
  publish: units({ puts: 1, writeUnits: 1 }),
  /** Once for every {@link PUBLISHES_PER_SPILL} publishes: the index item, and the tail without its refs. */
  spill: units({ writeUnits: 2 }),
  /** For each spill of a busy stream. The publisher has its own chunk cached. */
  derivedBundle: units({ puts: 1, gets: 15 }),
  /** Replaces the PUT of an express publish of up to 1 KiB: writes and deletes its item. */
  expressChunk: units({ writeUnits: 2 }),
  /** A flush's read of one item, or of up to 4 KiB of items in one of 16 partitions. */
  expressRead: units({ readUnits: 1 }),
  /** Per spill of express publishes, and for the remainder in each flush. */
  expressBundle: units({ puts: 1 }),
  /** Per stream and minute with express publishes. Add a spill, and a write unit per further publishing instance. */
  expressFlush: units({ writeUnits: 4, readUnits: 21 }),
  /** Deletes one item after its 16 publishes, or its whole segment, were dropped. */
  removeIndexItem: units({ writeUnits: 1 }),
  removeSegment: units({ writeUnits: 1 }),
  /** In addition to a spill. Includes scheduling the packing. Add a read unit per further 144 publishes. */
  sealSegment: units({ writeUnits: 6, readUnits: 3 }),
  /** A maintenance check of a stream's segments that finds no work. */
  keepSegments: units({ writeUnits: 2, readUnits: 9 }),
  /** Excludes the maintenance check and the pieces. */
  packSegment: units({ writeUnits: 4, readUnits: 2 }),
  /** Add a GET per chunk and a read unit per 144 publishes. */
  packPiece: units({ puts: 1, writeUnits: 5, readUnits: 1 }),
  /** Written by the spill that passes a multiple of 128 messages. */
  draftTask: units({ writeUnits: 1 }),
  /** A task that finds too few objects for a draft. At most one a minute for each stream. */
  draftCheck: units({ writeUnits: 1, readUnits: 4 }),
  /** One draft that takes in an earlier one, as it does on average. Add a GET per chunk, which the packer then saves. */
  draftStep: units({ puts: 1, gets: 2, writeUnits: 3, readUnits: 5 }),
  /** For a piece whose messages have keys: its task, which may find too few pieces for an index. */
  keyIndexCheck: units({ writeUnits: 2, readUnits: 4 }),
  /** One key index that takes in an earlier one, and the task after it. Add a GET per piece and per MiB of it. */
  keyIndexStep: units({ puts: 1, gets: 1, writeUnits: 4, readUnits: 4 }),
  /** Drops an expired segment: reads the uptime, updates the tail and schedules the removal. */
  dropSegment: units({ writeUnits: 3, readUnits: 3 }),
  /** At most hourly per stream. Excludes the deleted items. */
  removalPass: units({ writeUnits: 4, readUnits: 14 }),
  /** One removal pass in four verifies a random block. */
  auditSample: units({ gets: 2, readUnits: 1 }),
  /** Stores a new publisher's name. */
  firstOfPublisher: units({ writeUnits: 1 }),
  /** Worst case, with 255 publishers. Paid by the publish that brings the tail to 32 publishers. */
  evictPublishers: units({ writeUnits: 13, readUnits: 4 }),
  /** Worst case for a publish by a publisher that was evicted from the tail. */
  returnOfPublisher: units({ readUnits: 3 }),
  /** A process's first access to a stream. */
  firstContact: units({ readUnits: 2 }),
  /** A poll that finds nothing. */
  tailRead: units({ readUnits: 1 }),
  /** Per uncached chunk, in addition to the poll. */
  newChunk: units({ gets: 1 }),
  /** Worst case for a page that starts in the index. Add a GET per chunk. */
  historyPage: units({ readUnits: 4 }),
  /** Worst case for a process's first 1 MiB page of a packed segment. */
  packedPage: units({ gets: 2, readUnits: 2 }),
  nextPackedPage: units({ gets: 1 }),
  /** Includes the conditional write that finds no existing offset. */
  storeFirstOffset: units({ writeUnits: 7, readUnits: 1 }),
  storeOffset: units({ writeUnits: 1 }),
  findOffset: units({ readUnits: 1 }),
  removeOffset: units({ writeUnits: 6, readUnits: 2 }),
  /** Exchanges. A publish pays for each reachable exchange, and for a publish to each destination. */
  declareExchange: units({ writeUnits: 6, readUnits: 1 }),
  deleteExchange: units({ writeUnits: 8, readUnits: 2 }),
  bind: units({ writeUnits: 9, readUnits: 7 }),
  unbind: units({ writeUnits: 7, readUnits: 1 }),
  routeByExchange: units({ readUnits: 1 }),
  /** One delayed message, including the read of its stream. */
  delayOne: units({ writeUnits: 1, readUnits: 1 }),
  /** Several delayed messages, or a named publisher's. Add 2 units for each message. */
  holdTogether: units({ writeUnits: 2 }),
  /** One delayed message over about 900 bytes, and what its release costs in addition. */
  holdLarge: units({ puts: 1, writeUnits: 1, readUnits: 1 }),
  dropLarge: units({ gets: 1 }),
  /** Writes and completes the plan. Add a unit for each message, and a publish without its PUT. */
  release: units({ writeUnits: 3 }),
  /** A shard raises its cutoff at most once a second, and only if it has due messages. */
  raiseCutoff: units({ writeUnits: 8 }),
  /** A request that forms a bulk. Add 2 units for each further KB of its index. */
  delayBulk: units({ puts: 1, writeUnits: 8 }),
  /** What a bulk adds to the release that takes all of it, with the same addition for its index. */
  releaseBulk: units({ gets: 1, writeUnits: 9 }),
  cancelHeld: units({ writeUnits: 7, readUnits: 6 }),
  /** A poll that finds nothing due. */
  pollDue: units({ readUnits: 4 }),
  /** Looks up an idempotency key or a value of a large cache, and writes its item. */
  entryItem: units({ writeUnits: 1, readUnits: 1 }),
  /** For an evicted value. The table's TTL deletes a key for free. */
  removeEntryItem: units({ writeUnits: 1 }),
  /** A new deduplication value at an exchange: reads and writes the counter and the record. */
  recordValue: units({ writeUnits: 2, readUnits: 2 }),
  /** Per destination: a transaction that also updates the routing record, then a read of the offsets. */
  publishRecorded: units({ puts: 1, writeUnits: 4, readUnits: 1 }),
  /** Group creation and updates are transactions that include the tail's counter. */
  createGroup: units({ writeUnits: 9, readUnits: 1 }),
  changeGroupSettings: units({ writeUnits: 9, readUnits: 1 }),
  deleteGroup: units({ writeUnits: 8, readUnits: 1 }),
  /** The transaction, reads of the state and rows, and completion. Add a unit per truncated row. */
  seekGroup: units({ writeUnits: 8, readUnits: 7 }),
  /** A receive's reads of the stream, the group and its rows. */
  pollGroup: units({ readUnits: 3 }),
  /** For up to 8 claims of 8 runs and 8 members, with or without a settlement. */
  claim: units({ writeUnits: 1 }),
  settle: units({ writeUnits: 1, readUnits: 1 }),
  /** Writes or deletes one delivery row. Add 2 units per further row. */
  settleWithRow: units({ writeUnits: 5 }),
  /** Schedules the expiry of a single-message lease, unless an earlier one is scheduled. */
  noteLease: units({ writeUnits: 1 }),
  /** Whole requests to a queue without priorities, length limits or expiry. */
  queuePublish: units({ puts: 1, writeUnits: 1, readUnits: 1 }),
  queueReceive: units({ gets: 1, writeUnits: 1, readUnits: 2 }),
  queueAck: units({ writeUnits: 1, readUnits: 2 }),
  queuePoll: units({ readUnits: 2 }),
  /** Trims settled messages, about twice a minute while a queue is consumed. */
  queueCheck: units({ writeUnits: 5, readUnits: 17 }),
  /** With a TTL. */
  expiringPublish: units({ puts: 1, writeUnits: 1, readUnits: 5 }),
  expiringReceive: units({ gets: 1, writeUnits: 1, readUnits: 2 }),
  /** A nack that copies up to 1,000 messages to one queue. */
  deadLetter: units({ puts: 1, writeUnits: 14, readUnits: 16 }),
  /** Added to a publish that finds the push runner asleep: the rejected commit and the wake item. */
  pushWakeUp: units({ writeUnits: 2 }),
  /** A runner from its lease until it sleeps, with one call that returns at once. */
  pushRun: units({ gets: 1, writeUnits: 5, readUnits: 7 }),
  /** The claim and the acknowledgement of a further call that shares neither. Add a GET per chunk. */
  pushCall: units({ writeUnits: 2, readUnits: 2 }),
  /** A runner that is awake polls the tail and renews its lease. */
  pushTenSeconds: units({ writeUnits: 1, readUnits: 100 }),
  /** Beyond the consumer limit: the rejected transaction, and the retry that schedules eviction. */
  storeBeyondLimit: units({ writeUnits: 15, readUnits: 2 }),
  /** Once per settings change, in addition to the segment check. Later checks pay only for the read. */
  keepChangedLimit: units({ writeUnits: 1, readUnits: 1 }),
  createStream: units({ writeUnits: 10, readUnits: 1 }),
  /** Includes the record that lets maintenance remove the object if the publish fails. */
  createByPublish: units({ puts: 1, writeUnits: 13, readUnits: 6 }),
  deleteStream: units({ writeUnits: 8, readUnits: 1 }),
  /**
   * The cleanup item, the record and its completion. Add `createPartitions` per 24 partitions, and
   * `createPartition` for each.
   */
  createSuperStream: units({ writeUnits: 10, readUnits: 2 }),
  createPartition: units({ writeUnits: 8 }),
  createPartitions: units({ writeUnits: 2 }),
  /** Add a read and a stream deletion per partition. */
  deleteSuperStream: units({ writeUnits: 10, readUnits: 3 }),
  /** Once per process. */
  findSuperStream: units({ readUnits: 1 }),
  /** For a stream whose name has the form of a partition name. */
  findReserved: units({ readUnits: 1 }),
  /** Updates the tail and schedules the removal. */
  trim: units({ writeUnits: 5, readUnits: 2 }),
  setFencingToken: units({ writeUnits: 4, readUnits: 1 }),
  changeSettings: units({ writeUnits: 6, readUnits: 3 }),
  /** Once a minute, in an idle deployment. */
  maintenancePass: units({ readUnits: 9 }),
  /** At the start of each run of `maintain`. */
  recordUptime: units({ readUnits: 1, writeUnits: 1 }),
  /** Once an hour, in an idle deployment. */
  markerSweep: units({ readUnits: 16 }),
  /** Dates and then deletes the marker of a resource that was created, changed or deleted, or of a cancellation. */
  removeMarker: units({ writeUnits: 2 }),
} as const satisfies { readonly [operation: string]: Units };

/** Each named publisher adds 40 bytes to the tail item, which every publish writes. */
export function publishWriteUnits(publishersInTail: number): number {
  const beyond = Math.max(0, publishersInTail - PUBLISHERS_IN_FIRST_UNIT);
  return OPERATION_UNITS.publish.writeUnits + Math.ceil(beyond / PUBLISHERS_PER_UNIT);
}

/** Sums pairs of [units, count]. */
export function sumUnits(parts: readonly (readonly [Units, number])[]): Units {
  const sum = (name: keyof Units) =>
    parts.reduce((total, [part, times]) => total + part[name] * times, 0);
  return {
    puts: sum('puts'),
    gets: sum('gets'),
    writeUnits: sum('writeUnits'),
    readUnits: sum('readUnits'),
  };
}
