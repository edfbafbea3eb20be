/** Describes an operation's error responses, grouped by status. */
import { ERROR_CODES, type ErrorCode } from '../../../wire/error-codes.ts';
import type { ResponseObject } from './api-document.ts';

type Responses = { readonly [status: string]: ResponseObject | { readonly $ref: string } };

/** Errors that do not depend on the operation. */
const SHARED: ReadonlyMap<number, { readonly name: string; readonly codes: readonly ErrorCode[] }> =
  new Map([
    [401, { name: 'Unauthenticated', codes: ['unauthenticated'] }],
    [403, { name: 'ForeignOrigin', codes: ['foreign_origin', 'forbidden'] }],
    [405, { name: 'MethodNotAllowed', codes: ['method_not_allowed'] }],
    [408, { name: 'RequestTimeout', codes: ['invalid_request'] }],
    [414, { name: 'UriTooLong', codes: ['uri_too_long'] }],
    [429, { name: 'RateLimited', codes: ['rate_limited'] }],
    [431, { name: 'HeadersTooLarge', codes: ['headers_too_large'] }],
  ]);

export function sharedResponses(): { readonly [name: string]: ResponseObject } {
  const entries = [...SHARED].map(([status, { name, codes }]) => {
    return [name, problemResponse(status, codes, false)] as const;
  });
  return Object.fromEntries(entries);
}

export function problemResponses(codes: readonly ErrorCode[], isTimed: boolean): Responses {
  const responses: { [status: string]: Responses[string] } = {};
  for (const [status, { name }] of SHARED) {
    responses[status] = { $ref: `#/components/responses/${name}` };
  }
  const own = Map.groupBy(new Set(codes), (code) => ERROR_CODES[code].status);
  for (const [status, statusCodes] of own) {
    const shared = SHARED.get(status);
    const all = shared === undefined ? statusCodes : [...shared.codes, ...statusCodes];
    responses[status] = problemResponse(status, [...new Set(all)], isTimed);
  }
  return responses;
}

function problemResponse(
  status: number,
  codes: readonly ErrorCode[],
  isTimed: boolean,
): ResponseObject {
  const timing = isTimed && {
    'Server-Timing': { $ref: '#/components/headers/Server-Timing' },
  };
  const allow = status === 405 && { Allow: { $ref: '#/components/headers/Allow' } };
  const retry = (status === 503 || status === 429) && {
    'Retry-After': { $ref: '#/components/headers/Retry-After' },
  };
  const titles = Object.fromEntries(codes.map((code) => [code, titleOf(status, code)]));
  return {
    description: Object.entries(titles)
      .map(([code, title]) => `\`${code}\`: ${title}.`)
      .join(' '),
    headers: {
      'X-Request-Id': { $ref: '#/components/headers/X-Request-Id' },
      ...timing,
      ...allow,
      ...retry,
    },
    content: {
      'application/problem+json': {
        schema: {
          $ref: '#/components/schemas/Problem',
          properties: { status: { const: status }, code: { enum: [...codes] } },
        },
      },
    },
    'x-errors': titles,
  };
}

/** A timeout has no error code of its own. */
function titleOf(status: number, code: ErrorCode): string {
  return status === 408 ? 'Request timeout' : ERROR_CODES[code].title;
}
