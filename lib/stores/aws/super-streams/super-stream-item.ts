/**
 * A super stream's record, keyed by name (PROTOCOL R19): i id, g state, n partition count, d
 * declaration as JSON, c creation time, b binding keys if too large for d.
 */
import {
  parseSuperStream,
  superStreamFields,
} from '../../../core/super-streams/parse-super-stream.ts';
import { type SuperStreamName, superStreamId } from '../../../core/super-streams/super-stream.ts';
import { corruptError, decoded } from '../../../ports/store-error.ts';
import type { SuperStreamEntry } from '../../../ports/super-streams.ts';
import { hexOf, hexValue, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item, UpdateRequest } from '../shared/table.ts';
import { superStreamKey } from '../shared/table-key.ts';

/** Items are limited to 400 KB. Binding keys take up to 255 KB, which JSON escapes can double. */
const JSON_BYTES_MAX = 300_000;

const STATES = {
  /** Partitions are hidden. */
  creating: 0,
  live: 1,
  /** Remaining partitions stay visible. */
  deleting: 2,
  /** The creation was abandoned. Partitions stay hidden until deleted. */
  failed: 3,
} as const;

export type SuperStreamState = keyof typeof STATES;

export interface SuperStreamRecord {
  readonly entry: SuperStreamEntry;
  readonly state: SuperStreamState;
}

/** Whether clients can see the partitions. */
export function hasVisiblePartitions({ state }: SuperStreamRecord): boolean {
  return state === 'live' || state === 'deleting';
}

export function encodeSuperStream(
  entry: SuperStreamEntry,
  state: SuperStreamState = 'creating',
): Item {
  const { k, s } = superStreamKey(entry.name);
  return {
    k: textValue(k),
    s: textValue(s),
    i: hexValue(entry.superStreamId),
    g: numberValue(STATES[state]),
    n: numberValue(entry.layout.partitions),
    ...encodeDeclaration(entry),
    c: numberValue(entry.createdMs),
  };
}

function encodeDeclaration(entry: SuperStreamEntry): Item {
  const json = JSON.stringify(superStreamFields(entry));
  const { bindingKeys } = entry.layout;
  if (bindingKeys === undefined || Buffer.byteLength(json) <= JSON_BYTES_MAX)
    return { d: textValue(json) };
  return { d: textValue(JSON.stringify(entry.settings)), b: { L: bindingKeys.map(textValue) } };
}

function decodeDeclaration(item: Item): Record<string, unknown> {
  const fields = JSON.parse(textOf(item, 'd'));
  const keys = item['b'];
  if (keys === undefined || !('L' in keys)) return fields;
  return { ...fields, binding_keys: keys.L.map((b) => textOf({ b }, 'b')) };
}

export function decodeSuperStream(item: Item): SuperStreamRecord {
  const name = textOf(item, 's') as SuperStreamName;
  const parsed = decoded(`super stream ${name}`, () => parseSuperStream(decodeDeclaration(item)));
  const number = numberOf(item, 'g');
  const state = STATE_NAMES.find((one) => STATES[one] === number);
  if (parsed.kind === 'reject' || state === undefined) {
    const message = `the record of super stream ${name} cannot be read`;
    throw corruptError(message);
  }
  const id = superStreamId(hexOf(item, 'i'));
  const createdMs = numberOf(item, 'c');
  return { entry: { name, superStreamId: id, ...parsed.declaration, createdMs }, state };
}

const STATE_NAMES = ['creating', 'live', 'deleting', 'failed'] as const;

export function inState(entry: SuperStreamEntry, state: SuperStreamState) {
  return {
    key: superStreamKey(entry.name),
    condition: '#i = :id AND #g = :state',
    values: { ':id': hexValue(entry.superStreamId), ':state': numberValue(STATES[state]) },
  };
}

export function stateChange(
  entry: SuperStreamEntry,
  { from, to }: { readonly from: SuperStreamState; readonly to: SuperStreamState },
): UpdateRequest {
  const held = inState(entry, from);
  return {
    ...held,
    update: 'SET #g = :to',
    values: { ...held.values, ':to': numberValue(STATES[to]) },
  };
}
