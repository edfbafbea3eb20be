/**
 * The attribute that links a partition's tail and registry entry to its super stream (PROTOCOL
 * R19).
 */
import { type SuperStreamId, superStreamId } from '../../../core/super-streams/super-stream.ts';
import { hexOf, hexValue } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';

export function ownerAttribute(id: SuperStreamId | undefined): Item {
  return id === undefined ? {} : { u: hexValue(id) };
}

export function ownerOf(item: Item): SuperStreamId | undefined {
  return item['u'] === undefined ? undefined : superStreamId(hexOf(item, 'u'));
}
