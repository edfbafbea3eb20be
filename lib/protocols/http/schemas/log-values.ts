/** Schemas of common values: offsets, times, ids, text and names. */
import * as z from 'zod';

export function offsetValue(description: string) {
  return z.int().min(0).describe(description);
}

export function timeValue(description: string) {
  return z.int().describe(`${description}, in ms since 1970 UTC`);
}

export function sourceIdValue(): z.ZodString {
  return z
    .string()
    .describe(
      'An opaque value for what the offsets belong to. It differs for each stream or partition, and changes when that is recreated or restored.',
    );
}

export function streamIdValue(description: string) {
  return z
    .string()
    .regex(/^[0-9a-f]{32}$/)
    .describe(description);
}

/** Unpaired surrogates cannot be encoded as UTF-8. */
export function textValue() {
  return z
    .string()
    .refine((text) => text.isWellFormed(), 'contains an unpaired surrogate; send valid Unicode');
}

/** Counts code points, as JSON Schema does. */
export function boundedText(charsMax: number) {
  const fits = (text: string) =>
    text !== '' && text.length <= 2 * charsMax && [...text].length <= charsMax;
  return textValue()
    .refine(fits, `must have 1 to ${charsMax} characters`)
    .meta({ minLength: 1, maxLength: charsMax });
}

/** Mirrors `decodeBase64`. */
export const BASE64_FORM = {
  pattern: '^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$',
  contentEncoding: 'base64',
} as const;

/** Mirrors `checkContentType`. */
export const CONTENT_TYPE_FORM = { pattern: '^[!-~]+/[ -~]*[!-~]$' } as const;

export function base64Value() {
  const form = new RegExp(BASE64_FORM.pattern);
  return z
    .string()
    .refine((text) => form.test(text), 'must be padded base64')
    .meta(BASE64_FORM);
}

/** Documents `parseName` (SPEC P9). The real limit is in bytes, so `maxLength` is exact only for ASCII. */
export const NAME_FORM = {
  minLength: 1,
  maxLength: 255,
  pattern: '^(?!\\.{1,2}$|amq\\.|varve\\.)[^\\u0000-\\u001f\\u007f-\\u009f]+$',
} as const;

/** Also allows broker-generated consumer tags (SPEC C5). */
export const CONSUMER_NAME_FORM = {
  minLength: 1,
  maxLength: 255,
  pattern: '^(?!\\.{1,2}$|amq\\.(?!ctag-)|varve\\.)[^\\u0000-\\u001f\\u007f-\\u009f]+$',
} as const;

/** Also allows the default exchange (SPEC X5). */
export const EXCHANGE_NAME_FORM = {
  minLength: 1,
  maxLength: 255,
  pattern: '^(?!\\.{1,2}$|amq\\.(?!default$)|varve\\.)[^\\u0000-\\u001f\\u007f-\\u009f]+$',
} as const;
