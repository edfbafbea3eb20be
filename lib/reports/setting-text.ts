/** The settings of a queue or group as commands and the console show them (SPEC Q18, Q19). */
import type { PolicyEntry } from '../client/connect.ts';
import {
  BACK_OFF_DEFAULT,
  type BackOff,
  defaultCapMs,
  MAX_ATTEMPTS_DEFAULT,
  retryWindowMs,
} from '../core/groups/group.ts';
import { withPolicyKeys } from '../core/policies/policy-keys.ts';
import { DEFAULT_WAIT_ATTEMPTS_MAX, defaultBackOff } from '../core/queues/default-wait.ts';
import { guideSettings, inGuideNames } from '../core/queues/guide-names.ts';
import { parseDuration } from '../core/values/duration.ts';
import type { Fields } from '../core/values/field-table.ts';
import { asFields } from '../wire/fields.ts';
import { plural } from './units.ts';

export type EffectiveSettings = Readonly<
  Record<string, { readonly value: unknown; readonly source: string }>
>;

const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;

export function shownSettings(settings: object): Fields {
  return inGuideNames(asFields(settings));
}

/**
 * Drops the stored `cap` from a changed backoff whose new `base` exceeds it, so that the service raises it. A description
 * does not tell a default cap from a chosen one, so any other cap stays (SPEC CF8, GS3).
 */
export function withoutOutgrownCap(changes: Fields, stored: Fields): Fields {
  const { cap, ...backoff } = asFields(changes['backoff']);
  const before = asFields(stored['backoff']);
  if (cap === undefined || cap !== before['cap'] || backoff['base'] === before['base'])
    return changes;
  const { baseMs, capMs } = backOffOf(changes['backoff']);
  return baseMs > capMs ? { ...changes, backoff } : changes;
}

/** For a form, whose fields have hyphens. 0.12.0 lists a policy's keys as they were written. */
export function editablePolicy({ pattern, apply_to, priority, definition }: PolicyEntry): Fields {
  return { pattern, apply_to, priority, definition: withPolicyKeys(definition) };
}

export function effectiveValues(settings: EffectiveSettings): Fields {
  return Object.fromEntries(Object.entries(settings).map(([name, { value }]) => [name, value]));
}

export function shownEffectiveSettings(settings: EffectiveSettings): EffectiveSettings {
  return Object.fromEntries(
    guideSettings(effectiveValues(settings)).map(({ name, value, stored }) => [
      name,
      { value, source: settings[stored]?.source ?? 'default' },
    ]),
  );
}

/** Takes declared settings too. */
export function groupRetriesText(settings: Fields): string {
  const attempts = Number(settings['max_attempts'] ?? MAX_ATTEMPTS_DEFAULT);
  return attemptsText(attempts, backOffOf(settings['backoff']));
}

/** For a handler that throws. Undefined if the attempts have no limit. */
export function queueRetriesText(settings: Fields, mayBePushed: boolean): string | undefined {
  const ttlMs = millisecondsOf(settings['message_ttl']) ?? null;
  const waitsByDefault = !settings['backoff'] && !settings['single_active_consumer'];
  const attempts =
    inGuideNames(settings)['max_attempts'] ?? (waitsByDefault ? DEFAULT_WAIT_ATTEMPTS_MAX : null);
  if (typeof attempts !== 'number') return undefined;
  const own = settings['backoff'] ? backOffOf(settings['backoff']) : undefined;
  const backOff = waitsByDefault ? defaultBackOff(ttlMs) : own;
  // A push target adds waits of its own.
  if (!backOff?.baseMs)
    return mayBePushed ? plural(attempts, 'attempt') : attemptsText(attempts, undefined);
  if (ttlMs !== null && retryWindowMs({ backOff, maxAttempts: attempts }) > ttlMs)
    return `at most ${plural(attempts, 'attempt')}, until message_ttl ends`;
  return attemptsText(attempts, backOff);
}

/** Such as `8 attempts over about 2 hours`. */
function attemptsText(maxAttempts: number, backOff: BackOff | undefined): string {
  const attempts = plural(maxAttempts, 'attempt');
  if (maxAttempts === 1) return attempts;
  const windowMs = backOff ? retryWindowMs({ backOff, maxAttempts }) : 0;
  if (windowMs === 0) return `${attempts} with no wait between them`;
  // Jitter shortens a wait by half of its share on average.
  const meanMs = windowMs * (1 - (backOff?.jitter ?? 0) / 2);
  if (meanMs < 1_000) return `${attempts} within a second`;
  const [unit, unitMs] = UNITS.find(([, ms]) => meanMs >= 1.9 * ms) ?? ['second', 1_000];
  return `${attempts} over about ${plural(Math.round(meanMs / unitMs), unit)}`;
}

function backOffOf(setting: unknown): BackOff {
  const { base, factor, cap, jitter } = asFields(setting);
  const baseMs = millisecondsOf(base) ?? BACK_OFF_DEFAULT.baseMs;
  return {
    baseMs,
    factor: Number(factor ?? BACK_OFF_DEFAULT.factor),
    capMs: millisecondsOf(cap) ?? defaultCapMs(baseMs),
    jitter: Number(jitter ?? 0),
  };
}

function millisecondsOf(duration: unknown): number | undefined {
  if (typeof duration !== 'string' && typeof duration !== 'number') return undefined;
  const parsed = parseDuration(duration);
  return parsed.kind === 'ok' ? parsed.ms : undefined;
}

export const UNBOUND_EFFECT =
  'a publish that matches no other binding fails, unless it is not mandatory or the exchange has an alternate exchange';

/** For a line of text. A value that a policy sets names that policy. */
export function settingsInEffect(settings: EffectiveSettings): Fields {
  return Object.fromEntries(
    Object.entries(shownEffectiveSettings(settings)).map(([name, { value, source }]) => {
      const text = typeof value === 'object' ? JSON.stringify(value) : value;
      return [name, source.includes(':') ? `${text} (${source})` : value];
    }),
  );
}

/** The same, without the defaults. */
export function chosenInEffect(settings: EffectiveSettings): Fields {
  const chosen = Object.entries(settings).filter(([, { source }]) => source !== 'default');
  return settingsInEffect(Object.fromEntries(chosen));
}
