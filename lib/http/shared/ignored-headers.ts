/** Warns of an option that was sent as an HTTP header, where it has no effect (SPEC IN23). */
import { similar } from '../../core/similar-names.ts';
import { EXPOSED_HEADERS } from './cross-origin.ts';
import { SYNONYMS } from './query.ts';
import type { RouteRequest } from './request.ts';

/** `x-stream-offset` is where an AMQP consumer starts. */
const OPTION_HEADER = /^(?:varve-|x-stream-(?=offset$))(.{1,64})/;
const REQUEST_HEADER = /^varve-(?:header-.*|idempotency-key|source-id)$/;

/** A relay publishes a page or a push call with its headers. The call's keys are not listed, because they would be lost. */
const RELAYED_HEADERS: ReadonlySet<string> = new Set([
  ...EXPOSED_HEADERS.map((name) => name.toLowerCase()),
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

/** A read can return its warnings in a header, whose size proxies limit. */
const REPORTED_MAX = 5;

interface RouteOptions {
  readonly isPublish: boolean;
  /** The query parameters that the route takes, by name. */
  readonly parameters: object;
  readonly query: Readonly<Record<string, unknown>>;
}

export function checkIgnoredHeaders(
  { raw, warnings }: RouteRequest,
  { isPublish, parameters, query }: RouteOptions,
): void {
  let count = 0;
  for (const name of raw.headers.keys()) {
    const match = OPTION_HEADER.exec(name);
    if (match === null || REQUEST_HEADER.test(name)) continue;
    if (isPublish && RELAYED_HEADERS.has(name)) continue;
    const [shortName, suffix = ''] = match;
    const option = suffix.replaceAll('-', '_');
    if (Object.hasOwn(query, option)) continue;
    const header = name.startsWith('varve-') ? capitalized(shortName) : name;
    const advice = adviceFor(nearestParameter(option, Object.keys(parameters)), isPublish);
    warnings.add(
      'header_ignored',
      header,
      `${header} has no effect in ${isPublish ? 'a publish' : 'this request'}; ${advice}`,
    );
    if (++count === REPORTED_MAX) return;
  }
}

function nearestParameter(option: string, names: readonly string[]): string | undefined {
  return (
    names.find((name) => name === option) ??
    names.find((name) => name === SYNONYMS.get(option)) ??
    similar(option, names)[0] ??
    names.find((name) => `_${option}_`.includes(`_${name}_`))
  );
}

function adviceFor(parameter: string | undefined, isPublish: boolean): string {
  if (parameter !== undefined)
    return `use ?${parameter}=${isPublish ? ', or the matching field of an envelope' : ''}`;
  return isPublish
    ? 'to store a header with the message, start its name with Varve-Header-'
    : 'options belong in the query or the body';
}

function capitalized(name: string): string {
  return name.replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
}
