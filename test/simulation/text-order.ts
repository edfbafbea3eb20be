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

/** Keys are kept in sorted blocks, so that a change does not move a million of them. */
const BLOCK_KEYS_MAX = 1_024;

export function createTextOrderedMap<Value>(blockKeysMax = BLOCK_KEYS_MAX): TextOrderedMap<Value> {
  const values = new Map<string, Value>();
  /** Only a sole block can be empty. */
  const blocks: string[][] = [[]];
  const entryOf = (key: string) => [key, values.get(key) as Value] as const;

  /** Where the key is, or belongs. */
  function locate(key: string) {
    const block = countBelow(key, blocks.length - 1, (at) => blocks[at].at(-1));
    const keys = blocks[block];
    return { block, keys, index: countBelow(key, keys.length, (at) => keys[at]) };
  }

  function* keysFrom(first: string) {
    const start = locate(first);
    for (let { block, index } = start; block < blocks.length; block++, index = 0)
      while (index < blocks[block].length) yield blocks[block][index++];
  }

  function* keysDownFrom(last: string) {
    const start = locate(last);
    let end = start.index + Number(values.has(last));
    for (let { block } = start; block >= 0; block--, end = blocks[block]?.length)
      while (end > 0) yield blocks[block][--end];
  }

  return {
    get: (key) => values.get(key),
    set(key, value) {
      if (!values.has(key)) {
        const { block, keys, index } = locate(key);
        keys.splice(index, 0, key);
        if (keys.length > blockKeysMax) blocks.splice(block + 1, 0, keys.splice(keys.length >> 1));
      }
      values.set(key, value);
    },
    delete(key) {
      if (!values.delete(key)) return;
      const { block, keys, index } = locate(key);
      keys.splice(index, 1);
      if (keys.length === 0 && blocks.length > 1) blocks.splice(block, 1);
    },
    entries: () => blocks.flat().map(entryOf),
    *range(from, to, descending) {
      const first = from ?? '';
      const last = to ?? blocks.at(-1).at(-1) ?? '';
      for (const key of descending ? keysDownFrom(last) : keysFrom(first)) {
        if (descending ? compareText(key, first) < 0 : compareText(key, last) > 0) return;
        yield entryOf(key);
      }
    },
  };
}

function countBelow(key: string, length: number, keyAt: (index: number) => string): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareText(keyAt(middle), key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
