/** Declares, shows, lists and deletes exchanges (SPEC X5, X9, X10). */
import { HIDDEN_NAME, hiddenSettings } from '../../core/access/hidden-names.ts';
import { ANYONE, type Principal } from '../../core/access/permission.ts';
import {
  DEFAULT_EXCHANGE,
  type ExchangeName,
  type ExchangeSettings,
  exchangeId,
  STANDARD_EXCHANGES,
  withExchangePolicy,
} from '../../core/exchanges/exchange.ts';
import { exchangeDifference, exchangeFields } from '../../core/exchanges/parse-exchange.ts';
import type { ExchangeEntry } from '../../ports/exchanges.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import { authorizeForwarding } from '../access/authorize.ts';
import type { Components } from '../components.ts';
import { loadMatcher } from '../policies/match-policies.ts';
import { type ListPage, listPage } from '../shared/list-page.ts';
import { exchangeNotFound, LogError } from '../shared/log-error.ts';
import { retryOnConflict } from '../shared/retry-on-conflict.ts';

/** The default exchange always exists and is not stored. */
export type ExchangeReference = ExchangeName | typeof DEFAULT_EXCHANGE;

export interface ExchangeDeclaration {
  readonly created: boolean;
  readonly entry: ExchangeEntry;
}

export interface ExchangeRequest {
  /** The caller has authorized it for the exchange itself. */
  readonly principal: Principal;
  readonly settings: ExchangeSettings;
}

export async function declareExchange(
  components: Components,
  name: ExchangeReference,
  { principal, settings }: ExchangeRequest,
): Promise<ExchangeDeclaration> {
  const { exchanges } = components;
  if (settings.alternateExchange) authorizeForwarding(principal, name, settings.alternateExchange);
  const own = rejectDefault(name);
  requireSameSettings({ principal, settings }, standardSettings(own) ?? settings);
  return await retryOnConflict('exchange', async () => {
    const existing = await exchanges.load(own);
    if (existing !== undefined) {
      requireSameSettings({ principal, settings }, existing.settings);
      return { created: false, entry: existing };
    }
    const { random, clock } = components;
    const id = exchangeId(random.hex128());
    const policy = (await loadMatcher(components))('exchanges', own);
    const entry = {
      name: own,
      exchangeId: id,
      settings: withExchangePolicy(settings, policy),
      createdMs: clock.nowMs(),
    };
    if (await exchanges.create(entry)) return { created: true, entry };
    return undefined;
  });
}

export async function loadExchange(
  components: Components,
  name: ExchangeName,
): Promise<ExchangeEntry> {
  const entry = await components.exchanges.load(name);
  if (entry !== undefined) return entry;
  const settings = standardSettings(name);
  if (settings === undefined) throw exchangeNotFound(name);
  return (await declareExchange(components, name, { principal: ANYONE, settings })).entry;
}

export function standardSettings(name: ExchangeName): ExchangeSettings | undefined {
  const type = STANDARD_EXCHANGES.get(name);
  return type && { type, internal: false, autoDelete: false };
}

/** Returns false if the exchange does not exist. */
export async function deleteExchange(
  components: Components,
  name: ExchangeReference,
): Promise<boolean> {
  const { exchanges } = components;
  if (STANDARD_EXCHANGES.has(name))
    throw new LogError(`${name} is built in and cannot be deleted`, { code: 'forbidden' });
  const entry = await exchanges.load(rejectDefault(name));
  return entry !== undefined && (await exchanges.remove(entry.name, entry.exchangeId));
}

export async function listExchanges(
  components: Components,
  query: ListQuery,
): Promise<ListPage<ExchangeEntry>> {
  const { exchanges } = components;
  return await listPage(query, (wider) => exchanges.list(wider));
}

/** The default exchange cannot be modified (SPEC X5). */
export function rejectDefault(name: ExchangeReference): ExchangeName {
  if (name !== DEFAULT_EXCHANGE) return name;
  throw new LogError(
    `${DEFAULT_EXCHANGE} is built in and routes by stream name; it cannot be declared, bound, unbound or deleted`,
    { code: 'forbidden' },
  );
}

function requireSameSettings(
  { principal, settings }: ExchangeRequest,
  existing: ExchangeSettings,
): void {
  const difference = exchangeDifference(settings, existing);
  if (difference === undefined) return;
  const { field, expected } = difference;
  const isHidden = hiddenSettings(principal, exchangeFields(existing)).includes(field);
  const actual = isHidden ? HIDDEN_NAME : difference.actual;
  throw new LogError(
    `the exchange already exists with ${field} ${actual}, not ${expected}; delete it first or choose another name`,
    { code: 'settings_mismatch', details: { field, expected, actual } },
  );
}
