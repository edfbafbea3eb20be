/** Checks the key of a selection, and repeats a request for as long as it returns a cursor (SPEC S34, S35). */
import { asFields } from '../../wire/fields.ts';
import { invalid } from '../shared/client-error.ts';
import { rejectNull } from '../shared/options.ts';

export interface KeySelector {
  /** Only the messages with exactly this key. It is refused if it is empty, null or `undefined`, so that it never selects all. */
  readonly key?: string;
}

/** A search for a key reads messages, and can take many requests. */
export interface SearchControls {
  /** Gets the number of messages so far after each request. */
  readonly onProgress?: (count: number) => void;
  /** Ends the run after its current request, and rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

export interface Continued {
  readonly cursor?: string | undefined;
}

/** A half of a surrogate pair, which a URL would turn into another character. */
const UNPAIRED_SURROGATE = /\p{Surrogate}/u;

/** Returns the options as own fields, because a request would lose an inherited selector, and select everything. */
export function checkedSelection<Options extends KeySelector>(options: Options): Options {
  if (!isOptionsObject(rejectNull(options)))
    throw invalid('options', "options must be an object, as in { key: 'acme' }");
  const fields = fieldNamesOf(options)
    .map((name): [string, unknown] => [name, Reflect.get(options, name)])
    .filter(([name, value]) => typeof value !== 'function' || name === 'onProgress');
  const selection = { ...options, ...Object.fromEntries(fields) };
  if ('key' in options) checkKey(selection.key);
  return selection;
}

/** JSON and query strings omit `undefined`, so only the client can see such a key. */
function checkKey(key: unknown): void {
  if (typeof key !== 'string' || key === '') {
    const given = key === '' ? 'empty' : key === null ? 'null' : typeof key;
    throw invalid(
      'key',
      `key must be a non-empty string, but is ${given}; name a key, or leave the option out`,
    );
  }
  if (UNPAIRED_SURROGATE.test(key))
    throw invalid('key', 'key contains an unpaired surrogate; pass valid Unicode');
}

export interface Bounded {
  /** Spares the messages from this offset on, such as those that arrived after a count. It is never a time, and is refused if it is past the end. */
  readonly before?: number;
}

/** Any other option may be a mistyped selector, and the purge would still remove everything. */
export function purgeQuery(options: unknown): Bounded {
  if (options === undefined || options === null) return {};
  // A bound `purge` can be a listener. React's events are not instances of `Event`.
  if (typeof asFields(options)['preventDefault'] === 'function') return {};
  const names = isOptionsObject(options) ? fieldNamesOf(options) : undefined;
  if (names?.length === 0) return {};
  const { before } = asFields(options);
  if (names?.length === 1 && typeof before === 'number') return { before };
  throw invalid(
    'options',
    'purge removes every message, and takes no options but the offset before; omit them, or on a queue use discard with a key or offsets',
  );
}

/** False for a string, an array, a map or a promise, whose contents are not fields. */
function isOptionsObject(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]';
}

/** Includes inherited fields, such as the getters of a class. */
function fieldNamesOf(options: object | null): readonly string[] {
  if (options === null) return [];
  const own = Object.getOwnPropertyNames(options).filter((name) => !(name in Object.prototype));
  return [...own, ...fieldNamesOf(Object.getPrototypeOf(options))];
}

/** Yields the response to each request of a run. */
export async function* responsesOf<Part extends Continued>(
  send: (cursor: string | undefined) => Promise<Part>,
  signal: AbortSignal | undefined,
): AsyncGenerator<Part, void, void> {
  let cursor: string | undefined;
  do {
    signal?.throwIfAborted();
    const part: Part = await send(cursor);
    cursor = part.cursor;
    yield part;
  } while (cursor !== undefined);
}

/** Adds up the counts of a run. */
export async function countOfRun(
  send: (cursor: string | undefined) => Promise<Continued & { readonly count: number }>,
  { onProgress, signal }: SearchControls,
): Promise<number> {
  let total = 0;
  for await (const { count } of responsesOf(send, signal)) {
    total += count;
    onProgress?.(total);
  }
  return total;
}

/** Merges the items that have the same id, and adds up their counts. */
export function addCounts<Item extends { readonly count: number }>(
  lists: readonly (readonly Item[] | undefined)[],
  idOf: (item: Item) => string,
): Item[] {
  const all = new Map<string, Item>();
  for (const item of lists.flatMap((list) => list ?? [])) {
    const id = idOf(item);
    all.set(id, { ...item, count: item.count + (all.get(id)?.count ?? 0) });
  }
  return [...all.values()];
}
