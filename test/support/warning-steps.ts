/** Helpers for tests of the warnings in responses. */
import { expect } from 'vitest';
import type { Warning } from '../../lib/protocols/http/shared/warnings.ts';
import type { Api } from './api.ts';
import { bearer } from './tokens.ts';

/** The warnings of a request that must succeed. With `scope`, it is sent with such a token. */
export async function warningsOf(
  api: Api,
  [line, body]: readonly [line: string, body?: object],
  scope?: string,
): Promise<readonly Warning[]> {
  const response = await api.call(line, { body, ...(scope && { headers: await bearer(scope) }) });
  expect(response.status, response.text).toBeLessThan(300);
  return response.status === 204 ? [] : (response.json().warnings ?? []);
}

/** Each as its code and field, such as `filter_widened filter`. */
export async function warned(api: Api, line: string, body?: object): Promise<readonly string[]> {
  return (await warningsOf(api, [line, body])).map(({ code, field }) => `${code} ${field}`);
}

/** Imports the document, after a dry run that must have the same warnings. */
export async function warnedByImport(api: Api, document: object): Promise<readonly string[]> {
  const previewed = await warned(api, 'POST /v1/definitions?dry_run=true', document);
  expect(await warned(api, 'POST /v1/definitions', document)).toEqual(previewed);
  return previewed;
}
