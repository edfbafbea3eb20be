/** Counts and lists delayed messages through bounded requests, whose parts are in no order. */

import { invalid } from '../shared/client-error.ts';
import { apiFields } from '../shared/options.ts';
import { Resource } from './resource.ts';

/** The highest `limit` of a request. */
const LIMIT_MAX = 1_000;
const TIME_FIELD = /^(?:accepted|due)_(?:from|until)$/;

interface ScannedPart<Entry> {
  readonly count: number;
  readonly next_due?: number;
  readonly items?: readonly Entry[];
  readonly has_more: boolean;
  readonly cursor?: string;
}

/** JSON would turn an invalid time into null, which widens the selection. */
export function selectionFields(selection: object): Readonly<Record<string, unknown>> {
  const fields = Object.entries(apiFields(selection)).map(([name, given]) => {
    const value = (given as { getTime?(): number } | null)?.getTime?.() ?? given;
    if (TIME_FIELD.test(name) && typeof value === 'number' && !Number.isFinite(value))
      throw invalid(
        name,
        `${name} is not a valid time; pass a Date, epoch milliseconds or RFC 3339`,
      );
    return [name, value];
  });
  return Object.fromEntries(fields);
}

export function selectionResource({ tools, path }: Resource): Resource {
  return new Resource(tools, `${path}-selection`);
}

export function scanPart<Entry>(delayed: Resource, query: object): Promise<ScannedPart<Entry>> {
  return selectionResource(delayed).call('GET', { query: selectionFields(query) });
}

/** Calls `query` for each part. */
export async function* scanParts<Entry>(
  delayed: Resource,
  query: () => object,
): AsyncGenerator<ScannedPart<Entry>> {
  let cursor: string | undefined;
  do {
    const part: ScannedPart<Entry> = await scanPart(delayed, { ...query(), cursor });
    yield part;
    cursor = part.cursor;
  } while (cursor !== undefined);
}

/** Once it has enough messages, it asks only for earlier ones. */
export async function searchEarliest<Entry extends { readonly id: string }>(
  delayed: Resource,
  selection: object,
  { limit, maxRequests }: { readonly limit: number; readonly maxRequests: number | undefined },
): Promise<{ readonly items: readonly Entry[]; readonly complete: boolean }> {
  let items: readonly Entry[] = [];
  let requests = 0;
  const query = (): object => ({
    ...selection,
    ...(limit > LIMIT_MAX ? { items: true } : { limit }),
    end_before: items[limit - 1]?.id,
  });
  for await (const part of scanParts<Entry>(delayed, query)) {
    if (part.items?.length)
      items = items
        .concat(part.items)
        .sort((a, b) => (a.id < b.id ? -1 : 1))
        .slice(0, limit);
    if (++requests === maxRequests) return { items, complete: !part.has_more };
  }
  return { items, complete: true };
}
