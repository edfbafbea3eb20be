/** The warnings that a declaration or an update will get, for a command or the console to show first (SPEC T38, T54). */
import type { Client } from '../client/connect.ts';
import type { Fields } from '../core/log/field-table.ts';
import type { SettingWarning } from '../core/log/setting-warnings.ts';
import { withPolicy } from '../core/policies/applied-policy.ts';
import {
  parseQueueSettings,
  QUEUE_ALIASES,
  queueDifference,
} from '../core/queues/queue-settings.ts';
import { entryWarnings, type PlannedQueue } from '../core/warnings/entry-warnings.ts';
import { asFields } from '../wire/fields.ts';
import { collect } from './loading.ts';

/** The keys of a policy that decide the warnings about a queue's retries. */
const RETRY_KEY = /^(?:delivery.limit|backoff|dead.letter.exchange)$/;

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
  name: string,
  written: Fields,
): Promise<readonly SettingWarning[]> {
  let described: Fields | undefined;
  try {
    described = asFields(await client.queue(name).describe());
  } catch (error) {
    if (asFields(error)['code'] !== 'queue_not_found') return entryWarnings(written, {});
  }
  const queue = await plannedQueue(client, written, described);
  return entryWarnings(written, { before: described?.['settings'], queue });
}

async function plannedQueue(
  client: Client,
  written: Fields,
  described: Fields | undefined,
): Promise<PlannedQueue | undefined> {
  const present = asFields(described?.['settings']);
  const before = parseQueueSettings(present);
  const after = parseQueueSettings({ ...withoutReplaced(present, written), ...written });
  if (before.kind !== 'ok' || after.kind !== 'ok') return undefined;
  if (described && queueDifference(after.settings, before.settings) === undefined) return undefined;
  const effective = Object.entries(asFields(described?.['effective_settings']));
  const ofPolicies = effective.flatMap(([name, setting]) => {
    const { value, source } = asFields(setting);
    return String(source).includes(':') ? [[name, { value, source }]] : [];
  });
  const settings = withPolicy(after.settings, Object.fromEntries(ofPolicies));
  if (settings.delivery_limit === undefined) return undefined;
  // A description does not show a policy's value that the queue's own has hidden.
  const mayUncover = !described || Object.values(written).includes(null);
  if (mayUncover && (await mayHaveRetryPolicy(client))) return undefined;
  return { settings, hasPushTarget: Boolean(described?.['push']) };
}

/** An alias replaces the stored settings that it stands for. */
function withoutReplaced(present: Fields, written: Fields): Fields {
  const replaced = Object.entries(QUEUE_ALIASES).map(([name, alias]) =>
    written[name] === undefined ? {} : alias.expand(null),
  );
  return Object.assign({}, present, ...replaced);
}

async function mayHaveRetryPolicy(client: Client): Promise<boolean> {
  const policies = await collect(client.policies()).catch(() => undefined);
  if (policies === undefined) return true;
  return policies.some(({ definition }) =>
    Object.keys(definition).some((key) => RETRY_KEY.test(key)),
  );
}
