/** Finds deduplication that cannot have its intended effect (SPEC M13, IN20). */
import { asFields } from '../../wire/fields.ts';
import { describeValue, quote } from '../quote.ts';
import type { Fields } from '../values/field-table.ts';
import type { Misreading, Warning } from '../warnings/warning.ts';
import { SMALL_CACHE_MAX, TTL_HEADER } from './deduplication.ts';
import {
  DEDUPLICATION_HEADER,
  DEDUPLICATION_IGNORED,
  type WarningList,
} from './header-warnings.ts';

export const EVICTS_EARLY_CODE = 'deduplication_evicts_early';

const USE_A_KEY = 'send an idempotency_key, which lasts for a set time however many others follow';

/** The headers of a published message. */
export interface SentHeaders {
  readonly parsed: Fields;
  readonly fieldPath: string;
  /** The headers that came from HTTP headers, by their lowercase names, which match in any case (SPEC IN1). */
  readonly fromHttp: ReadonlyMap<string, string>;
}

/** `used` has the header of each stream, queue or exchange that deduplicated the request. */
export function checkDeduplicationHeaders(
  messages: readonly SentHeaders[],
  used: ReadonlySet<string>,
  warnings: WarningList,
): void {
  for (const sent of messages) {
    const warn = (name: string, problem: string) =>
      warnings.add(DEDUPLICATION_IGNORED, name, `${sent.fieldPath}: header ${name} ${problem}`);
    const hasValue = [...used].map((header) => checkValue(sent, header, warn)).includes(true);
    if (hasValue || used.has(DEDUPLICATION_HEADER)) continue;
    const [other] = used;
    const problem =
      other === undefined
        ? 'has no effect, because the destination has no deduplication setting; add it, or send an idempotency_key, which needs none'
        : `has no effect, because the destination deduplicates on ${quote(other)}; send that header`;
    for (const name of [DEDUPLICATION_HEADER, TTL_HEADER])
      if (Object.hasOwn(sent.parsed, name)) warn(name, problem);
  }
}

/** False if {@link ignoredHttpHeader} finds nothing, whatever the destination's setting. */
export function mayIgnoreHttpHeader([first]: readonly SentHeaders[]): boolean {
  return [...(first?.fromHttp ?? [])].some(
    ([name, value]) => name === DEDUPLICATION_HEADER || name === TTL_HEADER || value === '',
  );
}

/** Explains an HTTP header that deduplicates no message of its request. `used` is the destination's header, if it has one. */
export function ignoredHttpHeader(
  messages: readonly SentHeaders[],
  used: string | undefined,
): Misreading | undefined {
  const headers = new Set(used === undefined ? [] : [used]);
  const found = messages.map((sent) => {
    const own: Misreading[] = [];
    checkDeduplicationHeaders([sent], headers, {
      add: (_code, field, message) => own.push({ field, message }),
    });
    return own.find(({ field }) => sent.fromHttp.has(field.toLowerCase()));
  });
  return found.includes(undefined) ? undefined : found[0];
}

/** Returns whether the message has a value. One without the header is meant not to be deduplicated. */
function checkValue(
  { parsed, fromHttp }: SentHeaders,
  header: string,
  warn: (name: string, problem: string) => void,
): boolean {
  const lower = header.toLowerCase();
  const name = Object.hasOwn(parsed, header)
    ? header
    : Object.keys(parsed).find((one) => one.toLowerCase() === lower);
  if (name === undefined) return false;
  if (name !== header && !(name === lower && fromHttp.has(lower))) {
    const problem = `is spelled ${name}, so the message is not deduplicated; names in JSON are case-sensitive`;
    warn(header, problem);
    return false;
  }
  const value = parsed[name];
  if (value !== '' && typeof value !== 'object') return true;
  const problem = `is ${describeValue(value)}, so the message is not deduplicated; send a unique string or number`;
  warn(header, problem);
  return false;
}

/** A declaration that sets the time but not the count probably expects only the time to apply. */
export function cacheSizeWarning(given: unknown, field: string): Warning | undefined {
  const { cache_ttl: ttl, cache_size: size } = asFields(given);
  if ((ttl ?? null) === null || (size ?? null) !== null) return undefined;
  return {
    code: EVICTS_EARLY_CODE,
    field: `${field}.cache_size`,
    message: `${field}.cache_size is ${SMALL_CACHE_MAX} by default, so a value is forgotten after ${SMALL_CACHE_MAX} newer ones even within its cache_ttl; set cache_size, or ${USE_A_KEY}`,
  };
}

export function evictionAdvice(cacheSize: number, lastedMs: number): string {
  const lasted = lastedMs < 1_000 ? 'under a second' : `only ${Math.round(lastedMs / 1_000)} s`;
  return `a deduplication value lasted ${lasted} before ${cacheSize} newer ones evicted it, so a later repeat is stored again; raise deduplication.cache_size, or ${USE_A_KEY}`;
}
