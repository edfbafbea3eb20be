/** Declares, shows, lists and deletes exchanges (SPEC X5, X9, X10). */

import { HIDDEN_NAME, hiddenSettings } from '../../core/access/hidden-names.ts';
import { ANYONE, type Principal } from '../../core/access/permission.ts';
import type { Dialect } from '../../core/amqp/dialect.ts';
import {
  DEFAULT_EXCHANGE,
  type ExchangeName,
  type ExchangeSettings,
  exchangeId,
  STANDARD_EXCHANGES,
  takesDialect,
  withExchangePolicy,
} from '../../core/exchanges/exchange.ts';
import { exchangeDifference, exchangeFields } from '../../core/exchanges/parse-exchange.ts';
import { LAYOUT_OF } from '../../core/layout-features.ts';
import type { ExchangeEntry } from '../../ports/exchanges.ts';
import type { ListQuery } from '../../ports/log-store.ts';
import { authorizeForwarding } from '../access/authorize.ts';
import type { Components } from '../components.ts';
import { loadMatcher } from '../policies/match-policies.ts';
import { type ListPage, listPage } from '../shared/list-page.ts';
import { exchangeNotFound, LogError } from '../shared/log-error.ts';
import { requireLayout } from '../shared/require-layout.ts';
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
  /** Set by AMQP and imports. A new exchange gets it if the table can store it (SPEC X12). */
  readonly dialect?: Dialect | undefined;
}

export async function declareExchange(
  components: Components,
  name: ExchangeReference,
  request: ExchangeRequest,
): Promise<ExchangeDeclaration> {
  const { exchanges } = components;
  const { principal, settings } = request;
  if (settings.alternateExchange) authorizeForwarding(principal, name, settings.alternateExchange);
  const own = rejectDefault(name);
  requireSameSettings(request, {
    ...(standardSettings(own) ?? settings),
    ...(settings.dialect && { dialect: settings.dialect }),
  });
  return await retryOnConflict('exchange', async () => {
    const existing = await exchanges.load(own);
    if (existing !== undefined) {
      requireSameSettings(request, existing.settings);
      return { created: false, entry: existing };
    }
    const { random, clock } = components;
    const id = exchangeId(random.hex128());
    const policy = (await loadMatcher(components))('exchanges', own);
    const entry = {
      name: own,
      exchangeId: id,
      settings: withExchangePolicy(await newSettings(components, request), policy),
      createdMs: clock.nowMs(),
    };
    if (await exchanges.create(entry)) return { created: true, entry };
    return undefined;
  });
}

/** The settings with which the request would create an exchange. */
async function newSettings(
  components: Components,
  { settings, dialect }: Omit<ExchangeRequest, 'principal'>,
): Promise<ExchangeSettings> {
  if (settings.dialect) await requireLayout(components, LAYOUT_OF.dialects, 'arguments.dialect');
  if (settings.hashProperty && !dialect)
    await requireLayout(components, LAYOUT_OF.hashProperty, 'arguments.hash_property');
  if (!dialect) return settings;
  const storesDialect = await components.layout.writable(LAYOUT_OF.dialects);
  return withDialect(settings, { dialect, storesDialect });
}

export function withDialect(
  settings: ExchangeSettings,
  { dialect, storesDialect }: { readonly dialect: Dialect; readonly storesDialect: boolean },
): ExchangeSettings {
  const { hashProperty: _, ...storable } = settings;
  if (!storesDialect) return storable;
  return takesDialect(settings.type) ? { dialect, ...settings } : settings;
}

/** A standard exchange is created if necessary, with the dialect. */
export async function loadExchange(
  components: Components,
  name: ExchangeName,
  dialect: Dialect | undefined = components.dialect === 'rabbitmq' ? 'rabbitmq' : undefined,
): Promise<ExchangeEntry> {
  const entry = await components.exchanges.load(name);
  if (entry !== undefined) return entry;
  const settings = standardSettings(name);
  if (settings === undefined) throw exchangeNotFound(name);
  return (await declareExchange(components, name, { principal: ANYONE, settings, dialect })).entry;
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

/** An exchange without a dialect may have been declared over AMQP with a `hash-property` that was not stored. */
export function comparedWith(
  requested: ExchangeSettings,
  existing: ExchangeSettings,
): ExchangeSettings {
  const { hashProperty: _, ...rest } = requested;
  return existing.dialect || existing.hashProperty ? requested : rest;
}

function requireSameSettings(
  { principal, settings, dialect }: ExchangeRequest,
  existing: ExchangeSettings,
): void {
  const difference = exchangeDifference(
    dialect ? comparedWith(settings, existing) : settings,
    existing,
  );
  if (difference === undefined) return;
  const { field, expected } = difference;
  const isHidden = hiddenSettings(principal, exchangeFields(existing)).includes(field);
  const actual = isHidden ? HIDDEN_NAME : difference.actual;
  throw new LogError(
    `the exchange already exists with ${field} ${actual}, not ${expected}; delete it first or choose another name`,
    { code: 'settings_mismatch', details: { field, expected, actual } },
  );
}
