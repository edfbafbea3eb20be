/** Turns stored settings back into the aliases that the guide teaches, for text that people read (SPEC Q18). */
import { isDefaultExchange } from '../dead-letters/target.ts';
import type { Fields } from '../values/field-table.ts';

const ALIAS_OF: Readonly<Record<string, string>> = {
  delivery_limit: 'max_attempts',
  dead_letter_exchange: 'dead_letter_queue',
  dead_letter_routing_key: 'dead_letter_queue',
};

export interface GuideSetting {
  readonly name: string;
  readonly value: unknown;
  /** The stored setting that it comes from. */
  readonly stored: string;
}

/** For a queue or a group. Keeps the order of the settings, and a route that is more than the name of a queue. */
export function guideSettings(settings: Fields): GuideSetting[] {
  const hasQueueRoute = isQueueRoute(settings);
  return Object.entries(settings).flatMap(([stored, value]): GuideSetting[] => {
    if (stored === 'delivery_limit') {
      const attempts = typeof value === 'number' ? value + 1 : value;
      return [{ name: 'max_attempts', value: attempts, stored }];
    }
    if (!hasQueueRoute || ALIAS_OF[stored] === undefined) return [{ name: stored, value, stored }];
    return stored === 'dead_letter_exchange' ? [] : [{ name: 'dead_letter_queue', value, stored }];
  });
}

export function inGuideNames(settings: Fields): Fields {
  return Object.fromEntries(guideSettings(settings).map(({ name, value }) => [name, value]));
}

/** For the settings that a change tightens. An alias stands for its stored settings only if all of them are listed. */
export function guideFieldNames(stored: readonly string[]): string[] {
  const isWhole = (alias: string): boolean =>
    Object.entries(ALIAS_OF).every(([name, one]) => one !== alias || stored.includes(name));
  const names = stored.map((name) => {
    const alias = ALIAS_OF[name];
    return alias !== undefined && isWhole(alias) ? alias : name;
  });
  return [...new Set(names)];
}

/** True also if there is no route. */
function isQueueRoute(settings: Fields): boolean {
  const exchange = settings['dead_letter_exchange'] ?? null;
  const key = settings['dead_letter_routing_key'] ?? null;
  if (exchange === null) return key === null;
  return typeof exchange === 'string' && isDefaultExchange(exchange) && key !== null;
}

/** Such as `max_attempts 8, not 3`. Undefined unless an alias describes that setting on both sides. */
export function aliasDifference(
  field: string,
  { actual, expected }: { readonly actual: Fields; readonly expected: Fields },
): string | undefined {
  const alias = ALIAS_OF[field];
  const isOfRoute = alias === 'dead_letter_queue';
  if (alias === undefined || (isOfRoute && ![actual, expected].every(isQueueRoute)))
    return undefined;
  const present = inGuideNames(actual)[alias] ?? null;
  const declared = inGuideNames(expected)[alias] ?? null;
  if (present === null) return `no ${alias}, but the declaration has ${declared}`;
  if (declared === null) return `${alias} ${present}, but the declaration has none`;
  const remark = isOfRoute ? '' : ' (delivery_limit is one less)';
  return `${alias} ${present}, not ${declared}${remark}`;
}
