/**
 * Exchange items (PROTOCOL R13). An exchange has i id, r revision, m name, d settings as JSON and c
 * creation time; its list item has only i. A binding has n name, t destination kind, m destination
 * name, i destination id, p properties key, q routing key and a arguments.
 */

import {
  type Binding,
  type Destination,
  storedArguments,
  storedBindingName,
  storedPropertiesKey,
} from '../../../core/exchanges/binding.ts';
import {
  type ExchangeId,
  type ExchangeName,
  exchangeId,
} from '../../../core/exchanges/exchange.ts';
import {
  decodeExchangeSettings,
  encodeExchangeSettings,
} from '../../../core/exchanges/parse-exchange.ts';
import type { StreamName } from '../../../core/log/ids.ts';
import { streamId } from '../../../core/log/ids.ts';
import type { ExchangeEntry } from '../../../ports/exchanges.ts';
import { corruptError, decoded } from '../../../ports/store-error.ts';
import { hexOf, hexValue, numberOf, numberValue, textOf, textValue } from '../shared/attribute.ts';
import type { Item } from '../shared/table.ts';
import { bindingKey, exchangeKey, exchangeListKey } from '../shared/table-key.ts';

export interface StoredExchange {
  readonly entry: ExchangeEntry;
  readonly revision: number;
  /** The settings as stored. A policy changes them without a new revision, which counts binding changes. */
  readonly settingsText: string;
}

export function encodeExchange({ name, exchangeId: id, settings, createdMs }: ExchangeEntry): Item {
  const { k, s } = exchangeKey(name);
  return {
    k: textValue(k),
    s: textValue(s),
    i: hexValue(id),
    r: numberValue(0),
    m: textValue(name),
    d: textValue(encodeExchangeSettings(settings)),
    c: numberValue(createdMs),
  };
}

export function encodeListed({ name, exchangeId: id }: ExchangeEntry): Item {
  const { k, s } = exchangeListKey(name);
  return { k: textValue(k), s: textValue(s), i: hexValue(id) };
}

export function listedName(item: Item): ExchangeName {
  return textOf(item, 's') as ExchangeName;
}

export function decodeExchange(item: Item): StoredExchange {
  const name = textOf(item, 'm') as ExchangeName;
  const parsed = decoded(`exchange ${name}`, () => decodeExchangeSettings(textOf(item, 'd')));
  if (parsed.kind === 'reject') {
    const message = `exchange ${name} has invalid stored settings: ${parsed.reason}`;
    throw corruptError(message);
  }
  const { settings } = parsed;
  const entry = {
    name,
    exchangeId: exchangeId(hexOf(item, 'i')),
    settings,
    createdMs: numberOf(item, 'c'),
  };
  return { entry, settingsText: textOf(item, 'd'), revision: numberOf(item, 'r') };
}

export function encodeBinding(source: ExchangeId, binding: Binding): Item {
  const { name, destination, propertiesKey, routingKey, arguments: args } = binding;
  const { k, s } = bindingKey(source, name);
  return {
    k: textValue(k),
    s: textValue(s),
    n: textValue(name),
    t: textValue(destination.kind),
    m: textValue(destination.name),
    i: hexValue(destination.id),
    p: textValue(propertiesKey),
    q: textValue(routingKey),
    a: textValue(args),
  };
}

export function decodeBinding(item: Item): Binding {
  return {
    name: storedBindingName(textOf(item, 'n')),
    propertiesKey: storedPropertiesKey(textOf(item, 'p')),
    destination: decodeDestination(item),
    routingKey: textOf(item, 'q'),
    arguments: storedArguments(textOf(item, 'a')),
  };
}

function decodeDestination(item: Item): Destination {
  const [name, id] = [textOf(item, 'm'), hexOf(item, 'i')];
  return textOf(item, 't') === 'stream'
    ? { kind: 'stream', name: name as StreamName, id: streamId(id) }
    : { kind: 'exchange', name: name as ExchangeName, id: exchangeId(id) };
}
