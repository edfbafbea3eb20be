/** A map that iterates in the UTF-8 byte order of its keys, like DynamoDB and S3. */
import { compareText } from './expressions/attribute-order.ts';

export interface TextOrderedMap<Value> {
  get(key: string): Value | undefined;
  set(key: string, value: Value): void;
  delete(key: string): void;
  entries(): readonly (readonly [key: string, value: Value])[];
  /** The entries between two keys, both included. Its cost does not depend on the size of the map. */
  range(
    from: string | undefined,
    to: string | undefined,
    descending: boolean,
  ): Iterable<readonly [key: string, value: Value]>;
}

export function createTextOrderedMap<Value>(): TextOrderedMap<Value> {
  const values = new Map<string, Value>();
  const keys: string[] = [];
  const entryOf = (key: string) => [key, values.get(key) as Value] as const;

  function countBelow(key: string): number {
    let [low, high] = [0, keys.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (compareText(keys[middle], key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  return {
    get: (key) => values.get(key),
    set(key, value) {
      if (!values.has(key)) keys.splice(countBelow(key), 0, key);
      values.set(key, value);
    },
    delete(key) {
      if (values.delete(key)) keys.splice(countBelow(key), 1);
    },
    entries: () => keys.map(entryOf),
    *range(from, to, descending) {
      const first = from === undefined ? 0 : countBelow(from);
      const end = to === undefined ? keys.length : countBelow(to) + Number(values.has(to));
      for (let at = 0; at < end - first; at++)
        yield entryOf(keys[descending ? end - 1 - at : first + at]);
    },
  };
}
