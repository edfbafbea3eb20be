/** CORS (SPEC A6). Only origins listed with `--cors-origin` are allowed, and never with cookies. */
import type { RequestHeaders } from '../body/read-body.ts';
import type { ResponseHeaders } from './response.ts';

export interface CrossOrigin {
  admits(origin: string): boolean;
  /** Like `admits`, but `*` does not count. */
  lists(origin: string): boolean;
  responseHeaders(origin: string | null): ResponseHeaders;
  /** Empty unless the request is a preflight from an allowed origin. */
  preflightHeaders(headers: RequestHeaders, methods: string): ResponseHeaders;
}

export const EXPOSED_HEADERS: readonly string[] = [
  'Allow',
  'ETag',
  'Retry-After',
  'Server-Timing',
  'Traceparent',
  'Varve-Ahead',
  'Varve-Clamped',
  'Varve-Cursor',
  'Varve-First',
  'Varve-Gap',
  'Varve-Generation',
  'Varve-Next',
  'Varve-Resolved',
  'Varve-Source-Id',
  'Varve-Stream-Id',
  'Varve-Tail',
  'Varve-Until-Reached',
  'Varve-Previous',
  'Varve-Up-To-Date',
  'Varve-Wait-Billed',
  'Varve-Warnings',
  'WWW-Authenticate',
  'X-Request-Id',
];
const EXPOSED = EXPOSED_HEADERS.join(', ');

/** Chromium's maximum. The origin is still checked on every request. */
const PREFLIGHT_SECONDS = 7_200;

const HEADER_NAMES = /^[\w!#$%&'*+.^`|~-]+(?: *, *[\w!#$%&'*+.^`|~-]+)*$/;
const NO_HEADERS: ResponseHeaders = {};

/** `*` allows every origin. */
export function createCrossOrigin(origins: readonly string[]): CrossOrigin {
  const listed = new Set(origins);
  const isAny = listed.has('*');
  const admits = (origin: string) => isAny || listed.has(origin);
  const others: ResponseHeaders = isAny || listed.size === 0 ? NO_HEADERS : { vary: 'Origin' };
  return {
    admits,
    lists: (origin) => !isAny && listed.has(origin),
    responseHeaders(origin) {
      if (origin === null || !admits(origin)) return others;
      return {
        ...others,
        'access-control-allow-origin': isAny ? '*' : origin,
        'access-control-expose-headers': EXPOSED,
      };
    },
    preflightHeaders(headers, methods) {
      const origin = headers.get('origin');
      const isPreflight = headers.has('access-control-request-method');
      return isPreflight && origin !== null && admits(origin)
        ? preflightHeaders(headers, methods)
        : NO_HEADERS;
    },
  };
}

function preflightHeaders(headers: RequestHeaders, methods: string): ResponseHeaders {
  // `varve-header-…` names are arbitrary, so allow all requested headers.
  const names = headers.get('access-control-request-headers')?.trim() ?? '';
  return {
    vary: 'Access-Control-Request-Method, Access-Control-Request-Headers',
    'access-control-allow-methods': methods,
    ...(HEADER_NAMES.test(names) && { 'access-control-allow-headers': names }),
    'access-control-max-age': String(PREFLIGHT_SECONDS),
    // Required for public pages that call a private network.
    ...(headers.get('access-control-request-private-network') === 'true' && {
      'access-control-allow-private-network': 'true',
    }),
  };
}
