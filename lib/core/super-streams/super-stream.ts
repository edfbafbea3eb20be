/**
 * Super stream names, ids and layouts. Each partition is a stream whose name and id derive from the super stream and
 * the partition number. Super streams and streams have separate namespaces (SPEC SS1, SS4).
 */
import { assert } from '../assert.ts';
import {
  type ParsedName,
  parseName,
  type StreamId,
  type StreamName,
  streamId,
} from '../log/ids.ts';
import { NAME_BYTES_MAX } from '../log/limits.ts';
import { firstDifference, type StreamSettings } from '../log/settings.ts';
import { quote } from '../quote.ts';
import type { FormattedSetting } from '../values/field-table.ts';

export type SuperStreamName = string & { readonly brand: 'SuperStreamName' };
/** Identifies one incarnation of a name: 128 bits as 32 lower-case hex digits. */
export type SuperStreamId = string & { readonly brand: 'SuperStreamId' };

/** Keeps creation within seconds and bounds the fan-out of a publish. */
export const PARTITIONS_MAX = 1_000;

/** Partitions by routing key if `bindingKeys` is set, otherwise by key hash. */
export interface PartitionLayout {
  readonly partitions: number;
  /** One distinct key per partition, in partition order (SPEC SS3). */
  readonly bindingKeys?: readonly string[];
}

export interface SuperStreamDeclaration {
  readonly layout: PartitionLayout;
  /** Applied to every partition. */
  readonly settings: StreamSettings;
}

export function parseSuperStreamName(text: string): ParsedName<SuperStreamName> {
  const parsed = parseName(text);
  return parsed.kind === 'ok' ? { kind: 'ok', name: parsed.name as SuperStreamName } : parsed;
}

/** For generated or stored ids, not client input. Throws AssertionFailed if the id is malformed. */
export function superStreamId(text: string): SuperStreamId {
  assert(
    /^[0-9a-f]{32}$/.test(text),
    () => `a super stream id must be 32 lower-case hex digits, not ${quote(text)}`,
  );
  return text as SuperStreamId;
}

/** An error message if a partition's name would be too long. */
export function partitionNameError(name: SuperStreamName, partitions: number): string | undefined {
  const last = partitionName(name, partitions - 1);
  const bytes = new TextEncoder().encode(last).length;
  if (bytes <= NAME_BYTES_MAX) return undefined;
  return (
    `the partition name ${quote(last)} has ${bytes} bytes of UTF-8; ` +
    `shorten the name of the super stream by ${bytes - NAME_BYTES_MAX}`
  );
}

export function partitionName(name: SuperStreamName, partition: number): StreamName {
  return `${name}-${partition}` as StreamName;
}

const ID_BITS = 128;

/** Super stream ids are random, so the ids that follow one do not collide in practice. */
export function partitionId(id: SuperStreamId, partition: number): StreamId {
  const number = BigInt.asUintN(ID_BITS, BigInt(`0x${id}`) + BigInt(partition + 1));
  return streamId(number.toString(16).padStart(ID_BITS / 4, '0'));
}

export interface Partition {
  readonly number: number;
  readonly name: StreamName;
  readonly streamId: StreamId;
}

export function partitionsOf(
  name: SuperStreamName,
  id: SuperStreamId,
  { partitions }: Pick<PartitionLayout, 'partitions'>,
): readonly Partition[] {
  return Array.from({ length: partitions }, (_, number) => {
    return { number, name: partitionName(name, number), streamId: partitionId(id, number) };
  });
}

export interface PartitionRef {
  readonly superStream: SuperStreamName;
  readonly partition: number;
}

/** Parses a name of the form `<super stream>-<partition>`. The super stream need not exist. */
export function partitionRef(name: string): PartitionRef | undefined {
  const [, superStream, digits] = /^(.+)-(0|[1-9][0-9]{0,2})$/su.exec(name) ?? [];
  if (superStream === undefined || digits === undefined) return undefined;
  return { superStream: superStream as SuperStreamName, partition: Number(digits) };
}

export interface SuperStreamDifference {
  readonly field: string;
  readonly expected: FormattedSetting;
  readonly actual: FormattedSetting;
}

/** The first field that differs between the requested and existing declarations (SPEC SS4, T17). */
export function superStreamDifference(
  requested: SuperStreamDeclaration,
  existing: SuperStreamDeclaration,
): SuperStreamDifference | undefined {
  return (
    layoutDifference(requested.layout, existing.layout) ??
    firstDifference(requested.settings, existing.settings)
  );
}

function layoutDifference(
  declared: PartitionLayout,
  existing: PartitionLayout,
): SuperStreamDifference | undefined {
  if (declared.partitions !== existing.partitions) {
    return { field: 'partitions', expected: declared.partitions, actual: existing.partitions };
  }
  const [requested, current] = [declared.bindingKeys, existing.bindingKeys];
  if (requested === undefined || current === undefined) {
    if (requested === current) return undefined;
    const shown = (keys: readonly string[] | undefined) => (keys ? 'set' : null);
    return { field: 'binding_keys', expected: shown(requested), actual: shown(current) };
  }
  const at = requested.findIndex((key, index) => key !== current[index]);
  if (at < 0) return undefined;
  return {
    field: `binding_keys[${at}]`,
    expected: requested[at] ?? null,
    actual: current[at] ?? null,
  };
}
