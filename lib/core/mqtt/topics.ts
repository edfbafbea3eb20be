/** MQTT topics and filters: their syntax, their routing keys, their permissions and their matching (SPEC MT1, MT5, MT15). */
import { type Principal, permits, permitsByKey } from '../access/permission.ts';
import type { ExchangeName } from '../exchanges/exchange.ts';
import { NAME_BYTES_MAX } from '../log/limits.ts';
import { quote } from '../quote.ts';

export const MQTT_EXCHANGE = 'mqtt.default' as ExchangeName;

const encoder = new TextEncoder();

/** Whether the text can be a topic, a filter or a client id. */
export function fitsName(text: string): boolean {
  // UTF-8 takes at most three bytes per code unit.
  const isShort =
    text.length * 3 <= NAME_BYTES_MAX || encoder.encode(text).length <= NAME_BYTES_MAX;
  return isShort && text !== '' && !text.includes('\0');
}

export function isTopic(text: string): boolean {
  return fitsName(text) && !/[+#]/.test(text);
}

export function isFilter(text: string): boolean {
  const isValid = (level: string, index: number, { length }: readonly string[]) =>
    level === '+' || (level === '#' && index === length - 1) || !/[+#]/.test(level);
  return fitsName(text) && text.split('/').every(isValid);
}

/** Turns a topic into its routing key, and back. */
export function swapSeparators(text: string): string {
  if (!text.includes('.')) return text.replaceAll('/', '.');
  if (!text.includes('/')) return text.replaceAll('.', '/');
  return text.replace(/[./]/g, (separator) => (separator === '.' ? '/' : '.'));
}

/** The binding that matches at least the topics of a filter. */
export function bindingKeyOf(filter: string): string {
  return swapSeparators(filter).replaceAll('+', '*');
}

/** A key with dots and slashes, such as `firmware.v1/2`, is taken to be meant, unless it has MQTT's wildcards (SPEC MT22). */
export function bindingKeyWarning(exchange: unknown, key: unknown): string | undefined {
  if (exchange !== MQTT_EXCHANGE || typeof key !== 'string') return undefined;
  const hasSlashes = key.includes('/') && (!key.includes('.') || /\/[+#]|\+\//.test(key));
  const words = (hasSlashes ? swapSeparators(key) : key).split('.');
  const meant = words.map((word) => (word === '+' ? '*' : word)).join('.');
  if (meant === key) return undefined;
  return `routing_key ${quote(key)} looks like an MQTT filter, but bindings use . for / and * for +; use ${JSON.stringify(meant)}`;
}

/** A filter's wildcards count as literal text, so only a wildcard of the scope covers them. */
export function permitsTopic(
  principal: Principal,
  grant: 'read' | 'write',
  topic: string,
): boolean {
  return (
    permits(principal, grant, MQTT_EXCHANGE) ||
    permitsByKey(principal, grant, { exchange: MQTT_EXCHANGE, key: swapSeparators(topic) })
  );
}

/** Inclusive bounds on the topics that a filter can match. Undefined if it starts with a wildcard. */
export function rangeOf(filter: string): { from: string; to: string } | undefined {
  const wildcard = filter.search(/[+#]/);
  if (wildcard < 0) return { from: filter, to: filter };
  // `a/#` also matches `a`, and `0` follows `/`.
  const parent = filter.slice(0, Math.max(wildcard - 1, 0));
  return parent === '' ? undefined : { from: parent, to: `${parent}0` };
}

interface Level<Key, Value> {
  children?: Map<string, Level<Key, Value>>;
  values?: Map<Key, Value>;
}

/** Unlike the trie of a topic exchange, it has MQTT's rules for empty levels and `$`, and supports removal. */
export class FilterTrie<Key, Value> {
  readonly #root: Level<Key, Value> = {};

  set(filter: string, key: Key, value: Value): void {
    let level = this.#root;
    for (const name of filter.split('/')) {
      level.children ??= new Map();
      const child = level.children.getOrInsert(name, {});
      level = child;
    }
    level.values ??= new Map();
    level.values.set(key, value);
  }

  delete(filter: string, key: Key): void {
    remove(this.#root, filter.split('/'), key);
  }

  /** The values of each matching filter. */
  match(topic: string): ReadonlyMap<Key, Value>[] {
    const found: ReadonlyMap<Key, Value>[] = [];
    const names = topic.split('/');
    const visit = (level: Level<Key, Value> | undefined, depth: number) => {
      if (level === undefined) return;
      const name = names[depth];
      const takesWildcards = depth > 0 || !topic.startsWith('$');
      const rest = takesWildcards && level.children?.get('#')?.values;
      if (rest) found.push(rest);
      if (name === undefined) return void (level.values && found.push(level.values));
      visit(level.children?.get(name), depth + 1);
      if (takesWildcards) visit(level.children?.get('+'), depth + 1);
    };
    visit(this.#root, 0);
    return found;
  }
}

/** Returns whether the level is now empty. */
function remove<Key>(level: Level<Key, unknown>, [name, ...rest]: string[], key: Key): boolean {
  if (name === undefined) level.values?.delete(key);
  else {
    const child = level.children?.get(name);
    if (child && remove(child, rest, key)) level.children?.delete(name);
  }
  return !level.values?.size && !level.children?.size;
}
