/**
 * The Exchanges port on DynamoDB (PROTOCOL R13). Bindings to deleted destinations are removed
 * lazily, and are neither listed nor used until then.
 */

import { delayScope } from '../../../core/delayed/delayed-message.ts';
import type { BindingName } from '../../../core/exchanges/binding.ts';
import type { ExchangeName } from '../../../core/exchanges/exchange.ts';
import { hasDelayScope, withExchangePolicy } from '../../../core/exchanges/exchange.ts';
import { encodeExchangeSettings } from '../../../core/exchanges/parse-exchange.ts';
import type { AppliedPolicy } from '../../../core/policies/applied-policy.ts';
import type { ExchangeEntry, Exchanges, UnbindOutcome } from '../../../ports/exchanges.ts';
import type { ListQuery } from '../../../ports/log-store.ts';
import type { AwsContext } from '../aws-context.ts';
import { transactionToken } from '../publish/mint-ulid.ts';
import { hexOf, hexValue, numberValue, textValue } from '../shared/attribute.ts';
import { underGeneration } from '../shared/generations.ts';
import type { Item, TransactionStep } from '../shared/table.ts';
import {
  bindingKey,
  EXCHANGES,
  exchangeKey,
  exchangeListKey,
  exchangeTombstoneKey,
  tailKey,
} from '../shared/table-key.ts';
import { getAll, listByName } from '../shared/table-reads.ts';
import { loadAnchor, transactTracked } from '../shared/transaction-visibility.ts';
import { deleteWithTombstone, unlistedSteps } from '../streams/create-stream.ts';
import { bindTo, nextRevision } from './bind-exchange.ts';
import { ExchangeCache } from './exchange-cache.ts';
import {
  decodeExchange,
  encodeExchange,
  encodeListed,
  listedName,
  type StoredExchange,
} from './exchange-item.ts';
import { listLiveBindings } from './list-bindings.ts';
import { pruneBindings } from './prune-bindings.ts';
import { recordValues } from './record-values.ts';

export function createAwsExchanges(context: AwsContext): Exchanges {
  const { table } = context;
  const cache = new ExchangeCache(context);
  return {
    load: async (name) => (await loadLive(context, name))?.entry,
    create: (entry) => create(context, entry),
    async remove(name, id) {
      const stored = await loadStored(context, name);
      return stored?.entry.exchangeId === id && (await remove(context, stored.entry));
    },
    savePolicy: (entry, policy) => savePolicy(context, entry, policy),
    list: (query) => listExchanges(context, query),
    bind: (source, binding) => bindTo(context, source, binding),
    unbind: (source, name) => unbind(context, source, name),
    bindings: ({ exchangeId: id }, query) => listLiveBindings(table, id, query),
    async routes(name) {
      const graph = await cache.routes(name);
      return graph && { ...graph, pruneBindings: (gone) => pruneBindings(context, graph, gone) };
    },
    recordValues: (exchange, attempts, nowMs) =>
      recordValues(context, { exchange, nowMs }, attempts),
  };
}

/**
 * Deletes an auto-delete exchange whose destinations are all gone. Revision zero means that it
 * never had a binding (SPEC X9).
 */
async function loadLive(
  context: AwsContext,
  name: ExchangeName,
): Promise<StoredExchange | undefined> {
  for (;;) {
    const stored = await loadStored(context, name);
    if (stored === undefined || !(await shouldAutoDelete(context, stored))) return stored;
    await remove(context, stored.entry, stored.revision);
  }
}

async function loadStored(
  context: AwsContext,
  name: ExchangeName,
): Promise<StoredExchange | undefined> {
  const item = await loadAnchor(context, exchangeKey(name));
  return item && decodeExchange(item);
}

async function shouldAutoDelete({ table }: AwsContext, stored: StoredExchange): Promise<boolean> {
  const { entry, revision } = stored;
  if (!entry.settings.autoDelete || revision === 0) return false;
  const any = { prefix: '', startAfter: '', limit: 1 };
  return (await listLiveBindings(table, entry.exchangeId, any)).length === 0;
}

async function create(context: AwsContext, entry: ExchangeEntry): Promise<boolean> {
  const steps = [encodeExchange(entry), encodeListed(entry)].map((item): TransactionStep => {
    return { kind: 'put', item, condition: 'attribute_not_exists(#k)' };
  });
  const all = hasDelayScope(entry.settings) ? [...steps, ...delayScopeSteps(entry)] : steps;
  const { table } = underGeneration(context, exchangeKey(entry.name));
  return (await table.transact(all, transactionToken(context))).kind === 'done';
}

async function savePolicy(
  context: AwsContext,
  entry: ExchangeEntry,
  policy: AppliedPolicy,
): Promise<boolean> {
  const { name, exchangeId, settings } = entry;
  const stored = await loadStored(context, name);
  if (
    stored === undefined ||
    encodeExchangeSettings(stored.entry.settings) !== encodeExchangeSettings(settings)
  )
    return false;
  const update = {
    key: exchangeKey(name),
    update: 'SET #d = :settings, #y = :one',
    condition: '#i = :id AND #d = :read',
    values: {
      ':id': hexValue(exchangeId),
      ':one': numberValue(1),
      ':read': textValue(stored.settingsText),
      ':settings': textValue(encodeExchangeSettings(withExchangePolicy(settings, policy))),
    },
  };
  const steps = hasDelayScope(settings) ? [] : delayScopeSteps(entry);
  const result = await transactTracked(underGeneration(context, update.key), update, steps);
  return result.kind === 'done';
}

/** Creates the internal stream through which the exchange delays messages (SPEC L9). */
function delayScopeSteps({ exchangeId: id, createdMs }: ExchangeEntry): readonly TransactionStep[] {
  const { name, id: streamId } = delayScope(id);
  return unlistedSteps({ name, streamId, settings: {}, createdMs });
}

function delayScopeRemoval({ exchangeId, settings }: ExchangeEntry): readonly TransactionStep[] {
  if (!hasDelayScope(settings)) return [];
  const { name, id } = delayScope(exchangeId);
  return [
    {
      kind: 'delete',
      key: tailKey(name),
      condition: '#i = :id',
      values: { ':id': hexValue(id) },
    },
  ];
}

/** Bindings are keyed by the id, so they become unreachable immediately and are swept later. */
async function remove(
  context: AwsContext,
  entry: ExchangeEntry,
  revision?: number,
): Promise<boolean> {
  const { name, exchangeId: id } = entry;
  const values = { ':id': hexValue(id) };
  // A first policy sets y and creates a delay scope, which this deletion would leave behind.
  const scopeCheck = hasDelayScope(entry.settings) ? '' : ' AND attribute_not_exists(#y)';
  const fenced = underGeneration(context, exchangeKey(name));
  const result = await deleteWithTombstone(fenced, exchangeTombstoneKey(id), [
    {
      kind: 'delete',
      key: exchangeKey(name),
      condition: (revision === undefined ? '#i = :id' : '#i = :id AND #r = :revision') + scopeCheck,
      values: {
        ...values,
        ...(revision !== undefined && { ':revision': numberValue(revision) }),
      },
    },
    { kind: 'delete', key: exchangeListKey(name), condition: '#i = :id', values },
    ...delayScopeRemoval(entry),
  ]);
  const current =
    result.kind === 'conflict' && scopeCheck && result.steps.find(({ item }) => item?.['y'])?.item;
  if (current && hexOf(current, 'i') === id)
    return await remove(context, decodeExchange(current).entry, revision);
  return result.kind === 'done';
}

async function unbind(
  context: AwsContext,
  { name: source, exchangeId: id, settings }: ExchangeEntry,
  name: BindingName,
): Promise<UnbindOutcome> {
  const key = bindingKey(id, name);
  const fenced = underGeneration(context, key);
  const result = await transactTracked(fenced, nextRevision(source, id, key), [
    { kind: 'delete', key, condition: 'attribute_exists(#k)' },
  ]);
  if (result.kind === 'conflict' && result.steps[0]?.conditionFailed) return 'source_gone';
  // Check even if the binding was already gone, in case an earlier unbind crashed here.
  if (settings.autoDelete) await loadLive(context, source);
  return 'unbound';
}

async function listExchanges(
  context: AwsContext,
  query: ListQuery,
): Promise<readonly ExchangeEntry[]> {
  const entriesOf = (items: readonly Item[]) => items.map((item) => ({ name: listedName(item) }));
  const listed = await listByName(context.table, { k: EXCHANGES, entriesOf }, query);
  const names = listed.map(({ name }) => name);
  const items = await getAll(context.table, names.map(exchangeKey));
  const entries = new Map(items.map(decodeExchange).map(({ entry }) => [entry.name, entry]));
  return names.flatMap((name) => entries.get(name) ?? []);
}
