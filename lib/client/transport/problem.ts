/** Converts error responses and error events (`application/problem+json`) to ClientError. */
import { badAnswer, ClientError, type ErrorMembers } from '../shared/client-error.ts';

/** With every 5xx, the statuses with which a proxy reports that the service is out of reach for now. */
const RETRYABLE_STATUSES = new Set([408, 425, 429]);
/** With every status below 400, what a proxy sends while it has no route. Before the first answer, it means a wrong URL. */
const NO_ROUTE_STATUSES = new Set([404, 405]);

/** Statuses with which Lambda, API Gateway and proxies reject a request without forwarding it. */
const REJECTIONS: ReadonlyMap<number, string> = new Map([
  [
    403,
    'access was denied. On AWS, sign requests with signedFetch() from varve/client/aws, ' +
      "check the credentials, region and system clock, and attach the stack's ClientPolicy or ScopedClientPolicy to the caller. " +
      "Lambda refuses a caller from another account unless the function's own policy allows it: assume a role in the stage's account",
  ],
  [
    413,
    "it is too large; send fewer or smaller messages per request, or raise a proxy's limit to 4 MiB. Lambda accepts 6 MB after JSON escaping",
  ],
  [
    429,
    "it was throttled. On AWS, raise the account's Lambda concurrency quota or send fewer concurrent requests",
  ],
]);
const REASON_LENGTH_MAX = 200;

/** The server's advice names HTTP requests. */
const HINT_WORDS: readonly (readonly [http: string, client: string])[] = [
  ['create it with PUT', 'create it with declare()'],
  ['?create=true', '{ create: true }'],
  ['add ?keep_first=true', 'pass { keepFirst: true }'],
  ['accept_loss=true', '{ acceptLoss: true }'],
  ['set one with PUT', 'set one with push.set()'],
  ['with PATCH', 'with update()'],
  ['POST …/seek', 'seek()'],
  ['/v1/queues/{queue}', 'queue()'],
  ['GET /v1/streams/{stream}/messages', 'stream().read()'],
  ['/v1/super-streams', 'superStream()'],
];

export const FOREIGN_ANSWER = 'bad_gateway';

export interface FailedAnswer {
  readonly url: string;
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** Whether the request could have changed something. */
  readonly changes: boolean;
  /** Whether this client has had an answer from Varve. */
  readonly hasAnswered: boolean;
}

/** Only Varve's own error is a verdict. Any other answer counts as a lost connection, unless a retry cannot help. */
export function answerError(answer: FailedAnswer): ClientError {
  const { status, headers, text, changes, hasAnswered } = answer;
  const retryAfterMs = retryAfter(headers.get('retry-after'));
  const fields = parseFields(text);
  if (fields && isProblem(fields)) return problemError(fields, status, retryAfterMs);
  const rejection = REJECTIONS.get(status) ?? redirectAdvice(answer);
  const summary = `${status}${gatewayReason(fields)}`;
  const message =
    rejection === undefined
      ? `received ${summary} from a proxy or a server other than Varve`
      : `the request was rejected with ${summary} before it reached Varve: ${rejection}`;
  const hasNoRoute = status < 400 || NO_ROUTE_STATUSES.has(status);
  return new ClientError(message, {
    code: FOREIGN_ANSWER,
    status,
    retryable: status >= 500 || RETRYABLE_STATUSES.has(status) || (hasNoRoute && hasAnswered),
    sideEffects: changes && rejection === undefined ? 'possible' : 'none',
    retryAfterMs,
  });
}

/** A gateway's own error format can have a `code` too. */
function isProblem({ code, side_effects }: ErrorMembers): boolean {
  return typeof code === 'string' && typeof side_effects === 'string';
}

function redirectAdvice({ status, headers, url }: FailedAnswer): string | undefined {
  const location = status >= 300 && status < 400 ? headers.get('location') : null;
  if (location === null || !URL.canParse(location, url)) return undefined;
  const { origin, pathname } = new URL(location, url);
  return `it was redirected; if the service has moved, set url to ${origin}${pathname.replace(/\/v1\/.*/, '')}`;
}

/** Only the first line: after a signature mismatch AWS quotes the request with its session token. */
function gatewayReason(fields: ErrorMembers | undefined): string {
  const reason = fields?.['message'] ?? fields?.['Message'];
  return typeof reason === 'string'
    ? ` (${reason.slice(0, REASON_LENGTH_MAX).split('\n')[0]})`
    : '';
}

/** The failure that an event stream ends with. */
export function eventError(text: string): ClientError {
  const fields = parseFields(text);
  if (typeof fields?.['code'] !== 'string') return badAnswer('an error event has no code');
  return problemError(fields, Number(fields['status']));
}

function problemError(fields: ErrorMembers, status: number, retryAfterMs?: number): ClientError {
  const { code, message, retryable, side_effects, ...details } = withClientHint(fields);
  return new ClientError(String(message), {
    code: String(code),
    status,
    retryable: retryable === true,
    sideEffects: side_effects === 'none' ? 'none' : 'possible',
    details,
    retryAfterMs,
  });
}

/** The hint ends the message. The rest can quote the user's text, which stays as it is. */
function withClientHint(fields: ErrorMembers): ErrorMembers {
  const { code, hint } = fields;
  const message = String(fields['message']);
  if (typeof hint !== 'string' || !message.endsWith(hint)) return fields;
  const worded = /^(?:policy|schedule)_not_found$/.test(String(code))
    ? 'create it with set()'
    : HINT_WORDS.reduce((text, [http, client]) => text.replace(http, client), hint);
  return { ...fields, hint: worded, message: message.slice(0, -hint.length) + worded };
}

function parseFields(text: string): ErrorMembers | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? { ...value } : undefined;
  } catch {
    return undefined;
  }
}

/** Seconds only: a date would need a clock that agrees with the server's. */
function retryAfter(value: string | null): number | undefined {
  return value !== null && /^[0-9]{1,9}$/.test(value) ? Number(value) * 1_000 : undefined;
}
