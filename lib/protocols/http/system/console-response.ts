/** Serves the web console to browsers. The page contains no data, so it needs no token. */
import { gunzipSync } from 'node:zlib';
import { problemResponse } from '../shared/problem.ts';
import { checkRequest, type RouteRequest } from '../shared/request.ts';
import {
  matchesEtag,
  notModifiedResponse,
  okResponse,
  type PlainResponse,
  responseHeaders,
} from '../shared/response.ts';
import { loadConsolePage } from './console-page.ts';

/** Whether an `Accept` or `Accept-Encoding` header names the value. Wildcards do not count. */
export function accepts(header: string | null | undefined, value: string): boolean {
  return (header ?? '')
    .toLowerCase()
    .split(',')
    .some((entry) => entry.split(';')[0]?.trim() === value && !/;\s*q=0(?:\.0*)?\s*$/.test(entry));
}

export async function consoleResponse(request: RouteRequest): Promise<PlainResponse> {
  try {
    checkRequest(request);
    const page = await loadConsolePage();
    const headers = responseHeaders(request, { ...page.headers, vary: 'Accept, Accept-Encoding' });
    if (matchesEtag(request, headers['etag']?.replace('W/', '') ?? ''))
      return notModifiedResponse(headers);
    return accepts(request.raw.headers.get('accept-encoding'), 'gzip')
      ? okResponse(page.gzipped, { ...headers, 'content-encoding': 'gzip' })
      : okResponse(gunzipSync(page.gzipped), headers);
  } catch (error) {
    return problemResponse(error, request);
  }
}
