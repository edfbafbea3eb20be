/** An in-memory bucket that behaves like S3 and counts calls. It injects no faults. */
import type { ObjectPage, Objects } from '../../lib/stores/aws/shared/objects.ts';
import { createTextOrderedMap } from './text-order.ts';

/** Tables compete for these names, and the first write wins. */
const CLAIMS = 'replaced/claims/';
const NAMES_MAX = 1000;

export interface ObjectCalls {
  readonly put: number;
  /** Whole objects and ranges. */
  readonly get: number;
  readonly list: number;
  /** One call deletes up to a thousand names. */
  readonly delete: number;
}

export interface ListQuery {
  readonly prefix: string;
  readonly page?: string;
  /** The page size. S3's is a thousand. */
  readonly namesMax?: number;
}

/** `bytes` is undefined after a deletion. */
export interface ObjectChange {
  readonly name: string;
  readonly bytes: Uint8Array | undefined;
}

export interface MemoryObjects extends Objects {
  list(query: ListQuery): Promise<ObjectPage>;
  readonly calls: ObjectCalls;
  /** All object names, sorted. */
  names(): readonly string[];
  /** Reports each later change when it takes effect. */
  watch(tell: (change: ObjectChange) => void): void;
}

export function createMemoryObjects(): MemoryObjects {
  const objects = createTextOrderedMap<Uint8Array>();
  const calls = { put: 0, get: 0, list: 0, delete: 0 };
  const watchers: ((change: ObjectChange) => void)[] = [];
  const change = (name: string, bytes: Uint8Array | undefined) => {
    for (const tell of watchers) tell({ name, bytes });
    if (bytes === undefined) objects.delete(name);
    else objects.set(name, bytes);
  };
  const read = (name: string) => {
    calls.get++;
    return objects.get(name);
  };

  return {
    calls,
    watch: (tell) => watchers.push(tell),
    names: () => objects.entries().map(([name]) => name),

    async put(name, bytes) {
      calls.put++;
      const present = objects.get(name);
      if (present === undefined) change(name, new Uint8Array(bytes));
      else if (!name.startsWith(CLAIMS) && Buffer.compare(present, bytes) !== 0)
        throw new NameTakenTwice(name);
    },

    get: async (name) => read(name)?.slice(),

    async getRange(name, { start, end }) {
      const bytes = read(name);
      if (bytes === undefined) return undefined;
      if (start >= 0 && start < end && end <= bytes.length) return bytes.slice(start, end);
      throw new RangeError(`range [${start}, ${end}) of ${name}, which has ${bytes.length} bytes`);
    },

    async list({ prefix, page, namesMax = NAMES_MAX }) {
      calls.list++;
      const rest: string[] = [];
      const from = page !== undefined && isBehind(page, prefix) ? page : prefix;
      for (const [name] of objects.range(from, undefined, false)) {
        if (!name.startsWith(prefix) || rest.length > namesMax) break;
        // A page token is the last name of the previous page.
        if (page === undefined || isBehind(name, page)) rest.push(name);
      }
      const shown = rest.slice(0, namesMax);
      const last = shown.at(-1);
      return {
        names: shown,
        ...(last !== undefined && shown.length < rest.length && { next: last }),
      };
    },

    async deleteMany(names) {
      calls.delete += Math.ceil(names.length / NAMES_MAX);
      for (const name of names) change(name, undefined);
    },

    presignedUrl: async (name, expiresSeconds) =>
      `https://objects.invalid/${encodeURIComponent(name)}?expires=${expiresSeconds}`,
  };
}

function isBehind(name: string, page: string): boolean {
  return Buffer.compare(Buffer.from(name), Buffer.from(page)) > 0;
}

/** Object names are unique by design, so different bytes under the same name indicate a bug. */
class NameTakenTwice extends Error {
  override readonly name = 'NameTakenTwice';

  constructor(name: string) {
    super(`an object with other bytes is there already: ${name}`);
  }
}
