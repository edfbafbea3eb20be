/**
 * A group's item in its stream's list, keyed by name (PROTOCOL R15). Attributes: i group id, d
 * settings as JSON, r revision, c creation time, and with a push target p the target and u its
 * status, both as JSON.
 */
import { type GroupName, groupId } from '../../../core/groups/group.ts';
import { decodeGroup, encodeGroup } from '../../../core/groups/parse-group.ts';
import type { StreamId } from '../../../core/log/ids.ts';
import { decodeTarget } from '../../../core/push/parse-target.ts';
import type { GroupEntry } from '../../../ports/groups.ts';
import { corruptError, decoded } from '../../../ports/store-error.ts';
import { hexOf, hexValue, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { groupKey } from '../shared/table-key.ts';

export function encodeGroupItem(entry: GroupEntry): Item {
  const { k, s } = groupKey(entry.streamId, entry.name);
  return {
    k: textValue(k),
    s: textValue(s),
    i: hexValue(entry.groupId),
    d: textValue(encodeGroup(entry.settings)),
    r: numberValue(entry.revision),
    c: numberValue(entry.createdMs),
  };
}

export function decodeGroupItem(item: Item, streamId: StreamId): GroupEntry {
  const name = textOf(item, 's') as GroupName;
  const parsed = decoded(`group ${name}`, () => decodeGroup(textOf(item, 'd')));
  if (parsed.kind === 'reject') {
    const label = `group ${name} has invalid stored settings: ${parsed.reason}`;
    throw corruptError(label);
  }
  const push =
    item['p'] && decoded(`the push target of group ${name}`, () => decodeTarget(textOf(item, 'p')));
  if (push?.kind === 'reject')
    throw corruptError(`group ${name} has an invalid push target: ${push.reason}`);
  return {
    name,
    groupId: groupId(hexOf(item, 'i')),
    streamId,
    settings: parsed.settings,
    ...(push && { push: push.target }),
    revision: numberOf(item, 'r'),
    createdMs: numberOf(item, 'c'),
  };
}
