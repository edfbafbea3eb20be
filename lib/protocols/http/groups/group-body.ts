/** Parses group declarations and updates (SPEC S1, T17). */

import { checkFairnessUpdate } from '../../../core/fairness/settings.ts';
import { type GroupSettings, parseStartGroup } from '../../../core/groups/group.ts';
import { GROUP_ALIASES, groupFields, parseGroup } from '../../../core/groups/parse-group.ts';
import { parsePosition } from '../../../core/log/position-syntax.ts';
import type { Fields } from '../../../core/values/field-table.ts';
import type { GroupStart } from '../../../services/groups/declare-group.ts';
import type { NewGroupStart } from '../../../services/groups/group-start.ts';
import { requireMatchable } from '../../../services/shared/check-filter.ts';
import { LogError } from '../../../services/shared/log-error.ts';
import type { JsonDocument } from '../shared/control-body.ts';
import { accepted, requireChanges, storedSpelling } from '../shared/control-body.ts';
import type { Warnings } from '../shared/warnings.ts';

const FILTER = 'filter';

/** Without a body, any existing settings are accepted. */
export function declarationOf(body: JsonDocument | undefined): {
  readonly settings: GroupSettings | undefined;
  readonly start: NewGroupStart;
} {
  if (body === undefined) return { settings: undefined, start: startOf(undefined) };
  const { start, ...fields } = body.fields;
  return { settings: parsed(fields, body.textOf(FILTER)), start: startOf(start) };
}

type Change = (before: GroupSettings) => GroupSettings;

export function changeOf(body: JsonDocument | undefined): Change {
  const changes = requireChanges(body);
  return (before) => changedSettings(before, changes);
}

/** Refuses the misread settings that the change would introduce (SPEC IN31). */
export function checkedChange(warnings: Warnings, change: Change): Change {
  return (before) => {
    const after = change(before);
    warnings.checkChange({ before: groupFields(before) });
    requireMatchable(after, before);
    return after;
  };
}

function changedSettings(before: GroupSettings, body: JsonDocument): GroupSettings {
  const fields = storedSpelling(GROUP_ALIASES, body.fields);
  if ('start' in fields) {
    throw new LogError('start applies only when the group is created', {
      code: 'invalid_request',
      details: { field: 'start' },
      hint: 'use POST …/seek to move it',
    });
  }
  accepted(checkFairnessUpdate(groupFields(before), fields));
  return parsed({ ...groupFields(before), ...fields }, body.textOf(FILTER) ?? before.filter.text);
}

function parsed(fields: Fields, filterText: string | undefined): GroupSettings {
  return accepted(parseGroup(fields, filterText)).settings;
}

function startOf(start: unknown): NewGroupStart {
  if (start === undefined || start === null) return { position: { kind: 'first' } };
  const other = parseStartGroup(start);
  if (other === undefined) return positionOf(start, 'start');
  if (other.kind === 'ok') return { group: other.name };
  throw new LogError(`start: ${other.reason}`, {
    code: 'invalid_offset',
    details: { field: 'start' },
  });
}

export function positionOf(value: unknown, field: string): GroupStart {
  const from = typeof value === 'string' || Number.isSafeInteger(value) ? String(value) : '';
  const found = parsePosition(from);
  const isUsable = found.kind === 'ok' && found.position.kind !== 'stored';
  if (isUsable) return { position: found.position, from };
  const reason =
    found.kind === 'ok' ? '"stored" applies only to consumers; use another position' : found.reason;
  throw new LogError(`${field}: ${reason}`, { code: 'invalid_offset', details: { field } });
}
