/** The warnings about stream settings that come from a policy or a definitions document (SPEC T3, T21, POL16). */
import { isHiddenStream } from '../log/ids.ts';
import {
  creationWarnings,
  SMALL_LIMIT_CODE,
  type StreamWarning,
  streamWarnings,
  warningsCausedBy,
  withinEntry,
} from '../log/setting-warnings.ts';
import { formatSetting, type SettingName, STREAM_FIELDS } from '../log/settings.ts';
import { QUEUE_FIELDS } from '../queues/queue-settings.ts';
import { quote } from '../quote.ts';
import type { Warning } from '../warnings/warning.ts';
import { overrides, settingSource } from './applied-policy.ts';
import type { Definitions } from './definitions.ts';
import type { NamedStream } from './matched-settings.ts';
import type { PlannedStream } from './planned-streams.ts';
import { type Policy, policyValues, settingName } from './policy.ts';

/** Whether the policy can have a part in a warning about a stream. */
export function mayCauseWarnings(policy: Policy): boolean {
  const values = policyValues(policy);
  return (
    policy.kind === 'policy' &&
    /all|streams/.test(policy.apply_to) &&
    Object.keys(STREAM_FIELDS).some((name) => values[name] !== undefined)
  );
}

/** `streams` have the policy's values already. Yields after each. One stream stands for all that have its warning. */
export function* policyWarnings(
  policy: Policy,
  streams: Iterable<NamedStream>,
): Generator<void, Warning[]> {
  if (!mayCauseWarnings(policy)) return [];
  const found = new Map<string, StreamWarning>();
  let hasStreams = false;
  for (const stream of streams) {
    yield;
    if (!isGovernedBy(policy, stream)) continue;
    hasStreams = true;
    const caused = warningsCausedBy(stream.settings, settingsFrom(policy, stream));
    for (const warning of [...caused, ...overriddenLimits(policy, stream)]) {
      const message = `for the stream ${quote(stream.name)}: ${warning.message}`;
      if (!found.has(kindOf(warning))) found.set(kindOf(warning), { ...warning, message });
    }
  }
  // Small limits are usual for queues, so they are judged by the streams that the policy has, or is meant for.
  const judgesLimits = !hasStreams && isMeantForStreams(policy);
  for (const warning of streamWarnings(policyValues(policy)))
    if (warning.code !== SMALL_LIMIT_CODE || judgesLimits) found.set(kindOf(warning), warning);
  return [...found.values()].map(({ code, field, causes, message }) => ({
    code,
    field: keyPath(policy, causes) ?? field,
    message,
  }));
}

function kindOf({ code, field }: StreamWarning): string {
  return `${code} ${field}`;
}

/** The limits of the policy that have no effect, because the stream has declared lower ones (SPEC POL3). */
function overriddenLimits(policy: Policy, { settings }: NamedStream): StreamWarning[] {
  const fields = Object.keys(STREAM_FIELDS) as SettingName[];
  return fields.flatMap((field): StreamWarning | [] => {
    const own = settings[field];
    const applied = settings.policy?.[field];
    if (typeof own !== 'number' || applied?.source !== sourceOf(policy)) return [];
    if (!overrides(own, applied.value)) return [];
    return {
      code: 'policy_overridden',
      field,
      causes: [field],
      message: `its own ${field} ${formatSetting(field, own)} still applies, because the lower limit wins; to use the policy's, remove ${field} from the stream and from every program that declares it`,
    };
  });
}

/** The field of the first of these settings that the policy has. */
function keyPath({ definition }: Policy, names: readonly string[]): string | undefined {
  const keys = Object.keys(definition);
  const [key] = names.flatMap((name) => keys.filter((one) => settingName(one) === name));
  return key && `definition.${key}`;
}

function isGovernedBy(policy: Policy, { name, settings }: NamedStream): boolean {
  if (settings.queue || isHiddenStream(name)) return false;
  return Object.values(settings.policy ?? {}).some(({ source }) => source === sourceOf(policy));
}

/** The settings of the stream in which the policy's value wins. */
function settingsFrom(policy: Policy, { settings }: NamedStream): readonly string[] {
  const declared: Readonly<Record<string, unknown>> = settings;
  return Object.keys(settings.policy ?? {}).filter(
    (name) => settingSource(name, declared[name], settings.policy) === sourceOf(policy),
  );
}

function sourceOf({ kind, name }: Policy): string {
  return `${kind}:${name}`;
}

function isMeantForStreams({ apply_to: applyTo, definition }: Policy): boolean {
  if (!/all|queues/.test(applyTo)) return true;
  return Object.keys(definition)
    .map(settingName)
    .some((name) => name in STREAM_FIELDS && !(name in QUEUE_FIELDS));
}

function streamsByPolicy(
  streams: readonly PlannedStream[],
): ReadonlyMap<string | undefined, readonly PlannedStream[]> {
  return Map.groupBy(streams, ({ settings }) => Object.values(settings.policy ?? {})[0]?.source);
}

/** Yields after each stream. */
export function* plannedStreamWarnings(
  { policies }: Definitions,
  streams: readonly PlannedStream[],
): Generator<void, Warning[]> {
  const warnings: Warning[] = [];
  const byPolicy = streamsByPolicy(streams);
  for (const policy of policies) {
    const found = yield* policyWarnings(policy, byPolicy.get(`policy:${policy.name}`) ?? []);
    for (const { code, field, message } of found)
      warnings.push({
        code,
        field: `policies.${policy.name}.${field}`,
        message: `policy ${quote(policy.name)}: ${message}`,
      });
  }
  for (const { entry, settings, before } of streams) {
    if (entry === undefined) continue;
    // The document's own policies have been judged above.
    const isJudged = policies.some((policy) => isGovernedBy(policy, { ...entry, settings }));
    const found =
      before || isJudged
        ? warningsCausedBy(settings, Object.keys(settings))
        : creationWarnings(settings);
    warnings.push(...found.map((warning) => withinEntry(warning, entry)));
    yield;
  }
  return warnings;
}
