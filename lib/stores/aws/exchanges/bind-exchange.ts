/**
 * Creates a binding (PROTOCOL R13). One transaction bumps the source's revision, writes the binding
 * and checks the destination's incarnation. It replaces a binding to an earlier incarnation.
 */

import type { Binding, Destination } from '../../../core/exchanges/binding.ts';
import type { ExchangeId, ExchangeName } from '../../../core/exchanges/exchange.ts';
import type { BindOutcome, ExchangeEntry } from '../../../ports/exchanges.ts';
import type { AwsContext } from '../aws-context.ts';
import { hexOf, hexValue, numberValue, textOf, textValue } from '../shared/attribute.ts';
import { underGeneration } from '../shared/generations.ts';
import type { Item, ItemKey, TransactionStep, UpdateRequest } from '../shared/table.ts';
import { bindingKey, exchangeKey, registryKey } from '../shared/table-key.ts';
import { transactTracked } from '../shared/transaction-visibility.ts';
import { decodeExchange, encodeBinding } from './exchange-item.ts';

export async function bindTo(
  context: AwsContext,
  { name, exchangeId: source }: ExchangeEntry,
  binding: Binding,
): Promise<BindOutcome> {
  const { destination } = binding;
  const item = encodeBinding(source, binding);
  const steps: TransactionStep[] = [
    {
      kind: 'put',
      item,
      condition: 'attribute_not_exists(#k) OR #i <> :to',
      values: { ':to': hexValue(destination.id) },
    },
  ];
  // A transaction may touch an item once, and the anchor already checks the source.
  const isItself = destination.kind === 'exchange' && destination.name === name;
  if (isItself && destination.id !== source) return await oneIsGone(context, name, source);
  if (!isItself) steps.push(checkDestination(destination));
  const key = bindingKey(source, binding.name);
  const required: IdentifiedItem[] = [
    { key: exchangeKey(name), id: source },
    { key, id: destination.id },
    ...(isItself ? [] : [{ key: destinationKey(destination), id: destination.id }]),
  ];
  // Clients repeat their bindings at every start, which should stay one request.
  if (await allExist(context, required)) return 'already_bound';
  const result = await transactTracked(
    underGeneration(context, key),
    nextRevision(name, source, key),
    steps,
  );
  if (result.kind === 'done') return 'bound';
  const [from, put, to] = result.steps;
  if (from?.conditionFailed) return 'source_gone';
  if (to?.conditionFailed) return 'destination_gone';
  return put?.conditionFailed ? 'already_bound' : 'destination_gone';
}

interface IdentifiedItem {
  readonly key: ItemKey;
  readonly id: string;
}

/** The items must be in different partitions. */
async function allExist(
  { table }: AwsContext,
  wanted: readonly IdentifiedItem[],
): Promise<boolean> {
  const items = await table.transactGet(wanted.map(({ key }) => key));
  return wanted.every(({ key, id }) =>
    items.some((item) => textOf(item, 'k') === key.k && hexOf(item, 'i') === id),
  );
}

/**
 * The exchange item's latest revisions, newest first: the sort key of the added or removed binding, or empty if it is not
 * recorded.
 */
const RECENT_CHANGES = ['la', 'lb', 'lc', 'ld', 'le', 'lf', 'lg', 'lh'] as const;
/** Keeps the item within one write unit. */
const RECENT_KEY_MAX = 80;

/** The anchor update of every transaction that changes bindings. */
export function nextRevision(name: ExchangeName, id: ExchangeId, changed: ItemKey): UpdateRequest {
  const shifted = RECENT_CHANGES.map(
    (one, at) =>
      `#${one} = ${at === 0 ? ':changed' : `if_not_exists(#${RECENT_CHANGES[at - 1]}, :none)`}`,
  );
  return {
    key: exchangeKey(name),
    update: `SET #r = #r + :one, ${shifted.reverse().join(', ')}`,
    condition: '#i = :id',
    values: {
      ':one': numberValue(1),
      ':id': hexValue(id),
      ':none': textValue(''),
      ':changed': textValue(changed.s.length > RECENT_KEY_MAX ? '' : changed.s),
    },
  };
}

/** The sort keys of the bindings that the last `count` revisions changed, or undefined unless the item has all of them. */
export function recentlyChanged(exchange: Item, count: number): readonly string[] | undefined {
  if (count < 1 || count > RECENT_CHANGES.length) return undefined;
  const keys = new Set(
    RECENT_CHANGES.slice(0, count).map((one) => (exchange[one] ? textOf(exchange, one) : '')),
  );
  return keys.has('') ? undefined : [...keys];
}

/** Only one incarnation of a name can exist. */
async function oneIsGone(
  { table }: AwsContext,
  name: ExchangeName,
  source: ExchangeId,
): Promise<BindOutcome> {
  const item = await table.get(exchangeKey(name));
  const exists = item !== undefined && decodeExchange(item).entry.exchangeId === source;
  return exists ? 'destination_gone' : 'source_gone';
}

/** A stream also counts the binding, at the price of a check, so that its expiry cannot miss it (PROTOCOL R37). */
function checkDestination(destination: Destination): TransactionStep {
  const check = {
    key: destinationKey(destination),
    condition: '#i = :id',
    values: { ':id': hexValue(destination.id) },
  };
  if (destination.kind !== 'stream') return { ...check, kind: 'check' };
  const values = { ...check.values, ':one': numberValue(1) };
  return { ...check, kind: 'update', update: 'ADD #b :one', values };
}

/** The item that proves the destination exists. Not the tail, which would conflict with commits. */
export function destinationKey(destination: Destination): ItemKey {
  return destination.kind === 'stream'
    ? registryKey(destination.name)
    : exchangeKey(destination.name);
}
