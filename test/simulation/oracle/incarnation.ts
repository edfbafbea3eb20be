/** One incarnation's current stored state, decoded, together with its true log. */

import type { StreamId, StreamName } from '../../../lib/core/log/ids.ts';
import type { StreamSettings } from '../../../lib/core/log/settings.ts';
import type { Side } from '../../../lib/stores/aws/publish/publisher-side.ts';
import type { PlacedPiece, SealedSegment } from '../../../lib/stores/aws/segments/segment-item.ts';
import type { IndexItem } from '../../../lib/stores/aws/streams/stream-index.ts';
import type { Tail } from '../../../lib/stores/aws/streams/tail-item.ts';
import type { ChunkObjectKey } from '../../../lib/stores/format/object-key.ts';
import type { DueWork } from './due-work.ts';
import { StoredConsumers } from './stored-consumers.ts';
import { TrueLog } from './true-log.ts';

/** An object that holds offsets [first, end), as its name says. */
export interface StoredPiece {
  readonly first: number;
  readonly end: number;
  readonly bytes: Uint8Array;
}

export class Incarnation {
  readonly streamId: StreamId;
  readonly log = new TrueLog();
  /** Undefined before it is created and after it was deleted. */
  tail: Tail | undefined;
  /** Set once it was created. */
  name: StreamName | undefined;
  isRegistered = false;
  hasGrave = false;
  sealedEnd: number | undefined;
  /** Logical bytes up to the sealed end, and the offset below which packing skips segments. */
  sealedBytes = 0;
  packedEnd = 0;
  readonly index = new Map<number, IndexItem>();
  readonly segments = new Map<number, SealedSegment>();
  /** Undefined without a list. */
  drafts: readonly PlacedPiece[] | undefined;
  keyIndexes: readonly PlacedPiece[] | undefined;
  side: Side | undefined;
  revision: number | undefined;
  /** Every revision ever written. */
  readonly settings = new Map<number, StreamSettings>();
  /** The highest revision whose change was acknowledged. */
  acknowledgedRevision = 1;
  /** Chunk objects, and pieces of segments, by the text of their ids. */
  readonly objects = new Map<string, Uint8Array>();
  readonly pieces = new Map<string, StoredPiece>();
  readonly keyIndexObjects = new Set<string>();
  /** Express items by id, and bundles by object name. */
  readonly expressItems = new Map<string, Uint8Array>();
  readonly bundles = new Map<string, ChunkObjectKey>();
  hasExpressCursor = false;
  /** Express items that were deleted. If a late request writes one again, it waits for the next flush. */
  readonly flushedItems = new Set<string>();
  /** Pieces whose content is already verified. Pieces are immutable. */
  readonly rightPieces = new Set<string>();
  /** Bases of deleted index items. If one reappears, a late spill recreated it. */
  readonly removedItems = new Set<number>();
  /** Objects that contain its delayed messages. */
  readonly heldObjects = new Set<string>();
  readonly consumers = new StoredConsumers();
  /** Its scheduled work, by item key. */
  readonly due = new Map<string, DueWork>();
  /** Sort keys of publisher name items, which no invariant inspects. */
  readonly names = new Set<string>();
  /** Sort keys of the items with its deduplication values and idempotency keys. */
  readonly values = new Set<string>();
  /** The highest next offset and first retained offset reported to any caller. */
  acknowledgedNext = 0;
  acknowledgedFirst = 0;

  constructor(streamId: StreamId) {
    this.streamId = streamId;
  }

  /** Describes its stored items and objects, excluding the tail and the registry item. */
  remains(): readonly string[] {
    return [
      ...[...this.index.keys()].map((base) => `index item ${base}`),
      ...[...this.segments.keys()].map((first) => `segment ${first}`),
      ...[...this.objects.keys()].map((ulid) => `object ${ulid}`),
      ...[...this.pieces.keys()].map((ulid) => `piece ${ulid}`),
      ...[...this.expressItems.keys()].map((ulid) => `express item ${ulid}`),
      ...this.bundles.keys(),
      ...(this.drafts ? ['list of drafts'] : []),
      ...(this.keyIndexes ? ['list of key indexes'] : []),
      ...[...this.keyIndexObjects].map((ulid) => `key index ${ulid}`),
      ...(this.hasExpressCursor ? ['express cursor'] : []),
      ...[...this.heldObjects].map((ulid) => `held messages ${ulid}`),
      ...[...this.names].map((name) => `publisher name ${name}`),
      ...[...this.values].map((key) => `value ${key}`),
      ...[...this.consumers.stored.keys()].map((name) => `consumer ${name}`),
      ...(this.consumers.hasCounter ? ['counter of consumers'] : []),
      ...(this.side === undefined ? [] : ['side item']),
      ...(this.revision === undefined ? [] : ['settings']),
      ...(this.sealedEnd === undefined ? [] : ['control']),
    ];
  }
}
