/** Filter options and the read request that carries them. A filter too long for a URL is sent by POST. */
import {
  type ClientHeaders,
  type ClientRequest,
  streamPath,
  superStreamPath,
} from '../transport/transport.ts';

/**
 * Comma-separated values, an object of header and geo conditions, or an array of filters (SPEC F1-F3). A list as a
 * header's value means "one of".
 */
export type Filter = string | { readonly [name: string]: unknown } | readonly Filter[];

export interface FilterOptions {
  /** Only messages that match: `'north,south'`, `{ tenant: 'a', type: ['Opened', 'Closed'] }`, `{ 'geo-within-radius': {…} }`. */
  readonly filter?: Filter | undefined;
  /** Whether all parts of the filter must match (the default) or any one. */
  readonly match?: 'all' | 'any' | undefined;
  /** Also returns messages that have no filter value. */
  readonly matchUnfiltered?: boolean | undefined;
}

export interface ReadFilterOptions extends FilterOptions {
  /** Only messages with this key. A `filter` must match as well. */
  readonly key?: string;
}

export function isFiltering({ filter, key }: ReadFilterOptions): boolean {
  return filter !== undefined || key !== undefined;
}

/** Half the request line limit of some proxies. */
const QUERY_CHARS_MAX = 4_096;

type Parameters = NonNullable<ClientRequest['query']>;

export interface ReadPlace {
  readonly stream: string;
  readonly accept: string;
  readonly isSuperStream?: boolean | undefined;
  readonly sourceId?: string | undefined;
}

/** States what the offsets of a request belong to. */
export function sourceHeader(sourceId: string | undefined): ClientHeaders {
  return sourceId ? { 'varve-source-id': sourceId } : {};
}

export function readRequest(
  { stream, accept, isSuperStream, sourceId }: ReadPlace,
  { filter, match, matchUnfiltered, key }: ReadFilterOptions,
  parameters: Parameters,
): Omit<ClientRequest, 'signal' | 'waitMs'> {
  const pathOf = isSuperStream ? superStreamPath : streamPath;
  const headers = { accept, ...sourceHeader(sourceId) };
  const requested = { ...parameters, key, match, match_unfiltered: matchUnfiltered };
  const text = filter === undefined ? undefined : queryText(filter);
  if (encodeURIComponent(`${text ?? ''}${key ?? ''}`).length <= QUERY_CHARS_MAX) {
    const path = pathOf(stream, 'messages');
    return { method: 'GET', path, query: { ...requested, filter: text }, headers };
  }
  return {
    method: 'POST',
    path: pathOf(stream, 'read'),
    headers: { ...headers, 'content-type': 'application/json' },
    body: new TextEncoder().encode(JSON.stringify({ ...requested, filter })),
    changesNothing: parameters['commit'] === undefined,
  };
}

/** Wraps a string that starts with a bracket or brace, which the server would parse as JSON. */
function queryText(filter: Filter): string {
  const isPlain = typeof filter === 'string' && !/^\s*[[{]/.test(filter);
  return isPlain ? filter : JSON.stringify(typeof filter === 'string' ? [filter] : filter);
}
