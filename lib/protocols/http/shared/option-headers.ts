/** Refuses an option that was sent as an HTTP header, where it would have no effect (SPEC IN23). */
import { similar } from '../../../core/similar-names.ts';
import { invalid } from '../../../services/shared/log-error.ts';
import { isForeign } from '../body/publish-options.ts';
import { EXPOSED_HEADERS } from './cross-origin.ts';
import { SYNONYMS } from './query.ts';
import type { RouteRequest } from './request.ts';

/** `x-stream-offset` is where an AMQP consumer starts. */
const OPTION_HEADER = /^(?:(?:x-)?varve-|x-stream-(?=offset$))(.{1,64})/;
const REQUEST_HEADER = /^varve-(?:header-.*|idempotency-key|source-id)$/;

/** A relay publishes a page or a push call with its headers. The call's keys are not listed, because they would be lost. */
const PAGE_HEADERS: ReadonlySet<string> = new Set(
  EXPOSED_HEADERS.map((name) => name.toLowerCase()),
);
const PUSH_HEADERS: ReadonlySet<string> = new Set([
  'varve-attempt',
  'varve-content-encoding',
  'varve-correlation-id',
  'varve-correlation-id-base64',
  'varve-delays',
  'varve-group',
  'varve-offset',
  'varve-omitted',
  'varve-origin-id',
  'varve-reply-to',
  'varve-stream',
  'varve-timestamp',
  'varve-user-properties',
]);

/** Options that only a message's `properties` can set. */
const PROPERTIES: ReadonlyMap<string, string> = new Map([
  ['content_encoding', 'content_encoding'],
  ['correlation_id', 'correlation_id'],
  ['expiration', 'expiration'],
  ['message_id', 'message_id'],
  ['message_ttl', 'expiration'],
  ['priority', 'priority'],
  ['reply_to', 'reply_to'],
  ['ttl', 'expiration'],
]);

interface RouteOptions {
  readonly isPublish: boolean;
  /** The query parameters that the route takes, by name. */
  readonly parameters: object;
  readonly query: Readonly<Record<string, unknown>>;
}

export function refuseOptionHeaders(
  { raw }: RouteRequest,
  { isPublish, parameters, query }: RouteOptions,
): void {
  if (isPublish && isForeign(query)) return;
  for (const name of raw.headers.keys()) {
    const match = OPTION_HEADER.exec(name);
    if (match === null || REQUEST_HEADER.test(name)) continue;
    if (isPublish && isRelayed(name, raw)) continue;
    const [shortName, suffix = ''] = match;
    const option = suffix.replaceAll('-', '_');
    if (Object.hasOwn(query, option)) continue;
    const header = name.includes('varve-') ? capitalized(shortName) : name;
    const advice = adviceFor(option, Object.keys(parameters), isPublish);
    throw invalid(
      header,
      `${header} has no effect in ${isPublish ? 'a publish' : 'this request'}; ${advice}`,
    );
  }
}

/** A push call that has any of these headers also names its stream. */
function isRelayed(name: string, { headers }: RouteRequest['raw']): boolean {
  return PAGE_HEADERS.has(name) || (PUSH_HEADERS.has(name) && headers.get('varve-stream') !== null);
}

function nearestParameter(option: string, names: readonly string[]): string | undefined {
  return (
    names.find((name) => name === option) ??
    names.find((name) => name === SYNONYMS.get(option)) ??
    similar(option, names)[0] ??
    names.find((name) => `_${option}_`.includes(`_${name}_`))
  );
}

function adviceFor(option: string, names: readonly string[], isPublish: boolean): string {
  const property = isPublish && PROPERTIES.get(option);
  if (property) return `set properties.${property} of a message in an envelope`;
  const parameter = option.startsWith('header_') ? undefined : nearestParameter(option, names);
  if (parameter !== undefined)
    return `use ?${parameter}=${isPublish ? ', or the matching field of an envelope' : ''}`;
  return isPublish
    ? 'to store a header with the message, start its name with Varve-Header-'
    : 'options belong in the query or the body';
}

function capitalized(name: string): string {
  return name.replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
}
