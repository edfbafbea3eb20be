/** The warnings that a declaration or an update will get, for a command or the console to show first (SPEC T38, T54). */
import type { Client } from '../client/connect.ts';
import type { Fields } from '../core/log/field-table.ts';
import type { SettingWarning } from '../core/log/setting-warnings.ts';
import { type AppliedPolicy, withPolicy } from '../core/policies/applied-policy.ts';
import { requiredPrefix } from '../core/policies/pattern-prefix.ts';
import {
  parseQueueSettings,
  QUEUE_ALIASES,
  queueDifference,
} from '../core/queues/queue-settings.ts';
import { entryWarnings, hasRetryKey, type PlannedQueue } from '../core/warnings/entry-warnings.ts';
import { asFields } from '../wire/fields.ts';
import { collect } from './loading.ts';

/** The values that policies will give a queue with these declared settings. Undefined if that is unknown. */
export type PolicyLookup = (name: string, declared: Fields) => Promise<AppliedPolicy | undefined>;

interface WrittenQueue {
  readonly name: string;
  readonly written: Fields;
  /** By default, only policies that cannot match are ruled out. */
  readonly lookUp?: PolicyLookup;
}

/** Calls `describe` only if a unit is ambiguous. If that fails, the value counts as new. */
export async function comingWarnings(
  written: object,
  describe: () => Promise<unknown>,
): Promise<readonly SettingWarning[]> {
  const ifUnchanged = entryWarnings(written);
  if (entryWarnings(written, {}).length === ifUnchanged.length) return ifUnchanged;
  const described = asFields(await describe().catch(() => undefined));
  return entryWarnings(written, { before: described['settings'] ?? described });
}

/** Leaves the warnings about retries to the service if it cannot tell which settings the queue will have. */
export async function comingQueueWarnings(
  client: Client,
  { name, written, lookUp = lookUpByPrefix(client) }: WrittenQueue,
): Promise<readonly SettingWarning[]> {
  let described: Fields | undefined;
  try {
    described = asFields(await client.queue(name).describe());
  } catch (error) {
    if (asFields(error)['code'] !== 'queue_not_found') return entryWarnings(written, {});
  }
  const queue = await plannedQueue({ name, written, lookUp }, described);
  return entryWarnings(written, { before: described?.['settings'], queue });
}

async function plannedQueue(
  { name, written, lookUp }: Required<WrittenQueue>,
  described: Fields | undefined,
): Promise<PlannedQueue | undefined> {
  const present = asFields(described?.['settings']);
  const before = parseQueueSettings(present);
  const after = parseQueueSettings({ ...withoutReplaced(present, written), ...written });
  if (before.kind !== 'ok' || after.kind !== 'ok') return undefined;
  if (described && queueDifference(after.settings, before.settings) === undefined) return undefined;
  const effective = Object.entries(asFields(described?.['effective_settings']));
  const ofPolicies = effective.flatMap(([field, setting]) => {
    const { value, source } = asFields(setting);
    return String(source).includes(':') ? [[field, { value, source }]] : [];
  });
  // A description does not show a policy's value that the queue's own has hidden.
  const mayUncover = !described || Object.values(written).includes(null);
  const uncovered = mayUncover ? await lookUp(name, after.settings) : {};
  if (uncovered === undefined) return undefined;
  const settings = withPolicy(after.settings, { ...Object.fromEntries(ofPolicies), ...uncovered });
  return { settings, hasPushTarget: Boolean(described?.['push']) };
}

/** An alias replaces the stored settings that it stands for. */
function withoutReplaced(present: Fields, written: Fields): Fields {
  const replaced = Object.entries(QUEUE_ALIASES).map(([name, alias]) =>
    written[name] === undefined ? {} : alias.expand(null),
  );
  return Object.assign({}, present, ...replaced);
}

/** Runs no pattern, because a browser's own regular expressions can take exponential time. */
function lookUpByPrefix(client: Client): PolicyLookup {
  return async (name, declared) => {
    if (declared['delivery_limit'] === undefined) return undefined;
    const policies = await collect(client.policies()).catch(() => undefined);
    const mayApply = policies?.some(
      (policy) =>
        hasRetryKey(policy) &&
        /all|queues/.test(policy.apply_to) &&
        name.startsWith(requiredPrefix(policy.pattern)),
    );
    return mayApply === false ? {} : undefined;
  };
}
