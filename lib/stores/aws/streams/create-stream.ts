/**
 * Creates and deletes stream incarnations (PROTOCOL R10). Each operation is one transaction over
 * the tail, the registry and related items.
 */

import type { StreamId, StreamName } from '../../../core/log/ids.ts';
import type { SuperStreamId } from '../../../core/super-streams/super-stream.ts';
import type { NewStreamEntry } from '../../../ports/catalog.ts';
import type { Ulid } from '../../format/ulid.ts';
import type { AwsContext } from '../aws-context.ts';
import { expiryTask } from '../expiry/record-activity.ts';
import { dueStep } from '../maintenance/due-work.ts';
import { bytesValue, hexValue, numberOf, numberValue, textValue } from '../shared/attribute.ts';
import { underGeneration } from '../shared/generations.ts';
import type { Item, ItemKey, TransactionResult, TransactionStep } from '../shared/table.ts';
import { controlKey, registryKey, tailKey, tombstoneKey } from '../shared/table-key.ts';
import { type TableContext, transactWithNewAnchor } from '../shared/transaction-visibility.ts';
import { ownerAttribute, ownerOf } from '../super-streams/partition-owner.ts';
import { encodeSettings } from './settings-item.ts';
import { streamIdOf } from './stream-loader.ts';
import { encodeNewTail, type FirstRef } from './tail-item.ts';

/** A partition records its super stream and is visible only together with it (PROTOCOL R19). */
export type NewStream = NewStreamEntry & { readonly superStreamId?: SuperStreamId };

export interface RegistryEntry {
  readonly name: StreamName;
  readonly streamId: StreamId;
  readonly createdMs: number;
  readonly superStreamId?: SuperStreamId;
}

/** Returns false if the name is taken or reserved for a partition (PROTOCOL R19). */
export async function createStream(
  context: AwsContext,
  stream: NewStream,
  { token, first }: { readonly token: Ulid; readonly first?: FirstRef },
): Promise<boolean> {
  const { name, streamId } = stream;
  if ((await context.superStreams.reserving(name)) !== undefined) return false;
  const expiry = expiryTask(stream, stream.createdMs);
  const puts = [...listedSteps(stream, first), ...(expiry ? [dueStep(context, expiry)] : [])];
  const steps = first === undefined ? puts : [...puts, removeTombstoneStep(streamId)];
  const { table } = underGeneration(context, tailKey(name));
  const result = await table.transact(steps, Buffer.from(token).toString('hex'));
  return result.kind === 'done';
}

/** Four steps; the first writes the tail. */
export function listedSteps(stream: NewStream, first?: FirstRef): readonly TransactionStep[] {
  return [...unlistedSteps(stream, first), putNew(encodeRegistryEntry(stream))];
}

/** Creates an internal stream, without a registry entry. */
export function unlistedSteps(stream: NewStream, first?: FirstRef): readonly TransactionStep[] {
  const { name, streamId, settings } = stream;
  const tail = encodeNewTail(tailKey(name), streamId, first);
  return [
    putNew({ ...tail, ...ownerAttribute(stream.superStreamId) }),
    putNew(encodeControl(stream)),
    putNew(encodeSettings(streamId, { revision: 1, settings })),
  ];
}

function putNew(item: Item): TransactionStep {
  return { kind: 'put', item, condition: 'attribute_not_exists(#k)' };
}

/** Fails once a sweep has begun, because the first messages may be gone. */
function removeTombstoneStep(streamId: StreamId): TransactionStep {
  // The check that it exists is defensive: no request stays in flight for as long as tombstones are kept.
  const condition = 'attribute_exists(#k) AND attribute_not_exists(#w)';
  return { kind: 'delete', key: tombstoneKey(streamId), condition };
}

/** Returns false if the incarnation is already gone. The tombstone schedules the cleanup. */
export async function deleteStream(
  context: AwsContext,
  name: StreamName,
  streamId: StreamId,
): Promise<boolean> {
  const sameIncarnation = { condition: '#i = :id', values: { ':id': hexValue(streamId) } };
  const fenced = underGeneration(context, tailKey(name));
  const result = await deleteWithTombstone(fenced, tombstoneKey(streamId), [
    { kind: 'delete', key: tailKey(name), ...sameIncarnation },
    { kind: 'delete', key: registryKey(name), ...sameIncarnation },
  ]);
  context.streams.evict(name);
  return result.kind === 'done';
}

/** The tombstone tracks the deletions, so that a sweep starts only after readers have stopped finding the resource. */
export async function deleteWithTombstone(
  context: TableContext,
  { k, s, isUndelayed }: ItemKey & { readonly isUndelayed?: true },
  deletions: readonly TransactionStep[],
): Promise<TransactionResult> {
  const tombstone = {
    k: textValue(k),
    s: textValue(s),
    d: numberValue(context.clock.nowMs()),
    ...(isUndelayed && { u: numberValue(1) }),
  };
  return await transactWithNewAnchor(context, tombstone, deletions);
}

function encodeRegistryEntry({ name, streamId, createdMs, superStreamId }: NewStream): Item {
  const { k, s } = registryKey(name);
  return {
    k: textValue(k),
    s: textValue(s),
    i: hexValue(streamId),
    d: numberValue(createdMs),
    ...ownerAttribute(superStreamId),
  };
}

export function decodeRegistryEntry(item: Item): RegistryEntry {
  const { s } = item;
  const superStreamId = ownerOf(item);
  return {
    name: (s !== undefined && 'S' in s ? s.S : '') as StreamName,
    streamId: streamIdOf(item),
    createdMs: numberOf(item, 'd'),
    ...(superStreamId !== undefined && { superStreamId }),
  };
}

/** Attributes: se sealed end, sy bytes up to it, fn collector fence, m stream name. */
function encodeControl({ name, streamId }: NewStream): Item {
  const { k, s } = controlKey(streamId);
  return {
    k: textValue(k),
    s: textValue(s),
    se: numberValue(0),
    sy: numberValue(0),
    fn: bytesValue(Uint8Array.of(0)),
    m: textValue(name),
  };
}
