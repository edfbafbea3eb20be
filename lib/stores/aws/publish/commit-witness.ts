/**
 * A commit's transaction can record in one item that it has stored messages in another. That record names the
 * messages, so that the repair of a restored table can verify it (PROTOCOL R36). Nothing else reads it.
 */

import type { DelayedId } from '../../../core/delayed/delayed-id.ts';
import { joinBytes } from '../../../wire/bytes.ts';
import { DELAYED_ID_BYTES, decodeDelayedId, encodeDelayedId } from '../../format/delayed-object.ts';
import { ULID_BYTES, type Ulid, ulidOf } from '../../format/ulid.ts';
import {
  asBytes,
  asNumber,
  bytesValue,
  listOf,
  listValue,
  numberValue,
} from '../shared/attribute.ts';
import type { Attribute, Item, TransactionStep } from '../shared/table.ts';
import { TAIL } from '../streams/tail-item.ts';
import { journalEnd } from '../values/journal.ts';
import type { UploadedCommit } from './planned-commit.ts';

export interface Witness {
  /** The ref in the tail, if the commit appended messages. */
  readonly ulid?: Ulid;
  /** Links to the commit's other delayed messages. */
  readonly lastDelayed?: DelayedId;
}

/** Attribute `dw` of a tail describes the last commit that both changed it and delayed messages. */
export interface TailWitness {
  readonly lastDelayed: DelayedId;
  /** At most the position of the commit's first key or value. */
  readonly journalFrom: number;
  readonly hasPublishers: boolean;
}

export function witnessValue(commit: UploadedCommit): Attribute {
  const parts = [commit.plan.parts.length > 0 ? commit.ulid : undefined, lastDelayedOf(commit)];
  return bytesValue(joinBytes(parts.filter((part) => part !== undefined)));
}

/** Empty for the number that earlier releases store. */
export function decodeWitness(value: Attribute): Witness {
  if (!('B' in value)) return {};
  const { B: bytes } = value;
  return {
    ...(bytes.length !== DELAYED_ID_BYTES && { ulid: ulidOf(bytes.subarray(0, ULID_BYTES)) }),
    ...(bytes.length !== ULID_BYTES && {
      lastDelayed: decodeDelayedId(bytes.subarray(-DELAYED_ID_BYTES)),
    }),
  };
}

/** The update of the tail must begin with its SET clause. */
export function withTailWitness(step: TransactionStep, commit: UploadedCommit): TransactionStep {
  const last = lastDelayedOf(commit);
  if (step.kind !== 'update' || last === undefined) return step;
  const witness = listValue(
    bytesValue(last),
    numberValue(journalEnd(commit.stream.tail.journal)),
    numberValue(commit.plan.publishers.size),
  );
  const update = step.update.replace('SET ', `SET ${TAIL.witness} = :witness, `);
  return { ...step, update, values: { ...step.values, ':witness': witness } };
}

export function decodeTailWitness(tail: Item): TailWitness | undefined {
  if (tail['dw'] === undefined) return undefined;
  const [last, position, publishers] = listOf(tail, 'dw');
  const label = () => 'the witness of a tail';
  return {
    lastDelayed: decodeDelayedId(asBytes(last, label)),
    journalFrom: asNumber(position, label),
    hasPublishers: asNumber(publishers, label) > 0,
  };
}

function lastDelayedOf({ plan }: UploadedCommit): Uint8Array | undefined {
  const id = plan.delayed
    .map(({ message }) => message.id)
    .sort()
    .at(-1);
  return id && encodeDelayedId(id);
}
