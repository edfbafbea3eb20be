/** A push target in a definitions document: the field `push` of a group or queue (SPEC POL12). */

import { isFields } from '../../wire/fields.ts';
import type { GroupName } from '../groups/group.ts';
import type { StreamName } from '../log/ids.ts';
import { fieldsWithSecrets, keepsPause, parseTarget, targetFields } from '../push/parse-target.ts';
import type { PushTarget } from '../push/target.ts';
import { compareFields, FieldError, type Fields, invalidSetting } from '../values/field-table.ts';
import type { GroupSource } from './group-definition.ts';

export interface TargetDefinition {
  readonly path: string;
  readonly source: GroupSource | { readonly kind: 'queue'; readonly name: StreamName };
  /** The group's name, or that of the queue's built-in group. */
  readonly name: GroupName;
  readonly fields: Fields;
  readonly target: PushTarget;
}

export const CREDENTIALS = ['authorization', 'headers'] as const;
/** Stands in an import's change for a credential that the target had, and now lacks. */
export const MISSING = '(missing)';

export function parsePush(input: unknown): Pick<TargetDefinition, 'fields' | 'target'> {
  if (!isFields(input))
    throw invalidSetting('push', 'must be an object, such as {"url": "https://shop.example/hook"}');
  const { has_authorization: _, has_headers: __, ...settings } = input;
  const parsed = parseTarget(settings);
  if (parsed.kind === 'ok') return { fields: input, target: parsed.target };
  throw new FieldError(parsed.code, `push.${parsed.field}`, `push: ${parsed.reason}`);
}

/**
 * The fields that the document does not mention and an export omits stay as they are. So does a pause, which an
 * operator or a 410 may have caused. Credentials never move to another URL.
 */
export function importedTarget(
  { fields, target }: TargetDefinition,
  before: PushTarget | undefined,
): PushTarget {
  if (before === undefined) return target;
  const isSamePlace = compareFields(target.destination, before.destination) === undefined;
  const { authorization } = isSamePlace && !('authorization' in fields) ? before : target;
  const { headers } = isSamePlace && !('headers' in fields) ? before : target;
  const keepsSecrets = target.destination.kind === 'url' && target.secrets.length === 0;
  return {
    ...target,
    secrets: keepsSecrets ? before.secrets : target.secrets,
    ...(authorization !== undefined && { authorization }),
    ...(headers && { headers }),
    paused: keepsPause(fields) ? before.paused : target.paused,
  };
}

/** Records in an export that the target has credentials, which it omits. */
export function credentialMarks(target: PushTarget): Fields {
  return Object.fromEntries(
    CREDENTIALS.filter((name) => target[name]).map((name) => [`has_${name}`, true]),
  );
}

/** The fields that differ from their defaults, without secrets. */
export function chosenTargetFields(target: PushTarget): Fields {
  const { function: name, url, format, ...rest } = targetFields(target);
  const destination = name === null ? { url } : { function: name };
  const defaultsOf = (fields: Fields): Fields => {
    const parsed = parseTarget(fields);
    return parsed.kind === 'ok' ? targetFields(parsed.target) : {};
  };
  const defaults: Fields = {
    ...defaultsOf({ ...destination, format }),
    format: defaultsOf(destination)['format'],
  };
  const chosen = Object.entries({ format, ...rest }).filter(([field, value]) =>
    compareFields({ value }, { value: defaults[field] }),
  );
  return { ...destination, ...Object.fromEntries(chosen) };
}

/** A 410 pauses the target of one partition, which counts as a pause of all. Undefined unless all have one target. */
export function commonTarget(targets: readonly (PushTarget | undefined)[]): PushTarget | undefined {
  const paused = targets.some((target) => target?.paused);
  const [first, ...others] = targets.map((target) => target && { ...target, paused });
  return first && others.every((other) => other && isSameTarget(first, other)) ? first : undefined;
}

export function isSameTarget(one: PushTarget, other: PushTarget): boolean {
  return compareFields(fieldsWithSecrets(one), fieldsWithSecrets(other)) === undefined;
}
