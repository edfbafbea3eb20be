/** Loads a JSON Web Key Set from a URL, a file or a setting, or through OpenID Connect discovery. */

import { readFile } from 'node:fs/promises';
import { isSameIssuer } from '../core/access/token-claims.ts';
import { parseSecretJson } from '../core/access/users.ts';
import { fileText } from '../core/text.ts';
import type { KeySource } from '../ports/key-source.ts';
import { asFields } from '../wire/fields.ts';

export interface KeyLocation {
  readonly kind: 'url' | 'file' | 'inline' | 'discovery';
  /** A URL, a path, JSON text or the issuer, respectively. */
  readonly value: string;
}

const TIMEOUT_MS = 3_000;
const DOCUMENT_BYTES_MAX = 1024 * 1024;

export function createKeySource({ kind, value }: KeyLocation): KeySource {
  return {
    async load() {
      if (kind === 'inline') return parseSecretJson(value, 'the key set');
      if (kind === 'file')
        return parseSecretJson(fileText(await readFile(value), value), 'the key set');
      const signal = AbortSignal.timeout(TIMEOUT_MS);
      return await fetchJson(kind === 'url' ? value : await discover(value, signal), signal);
    },
  };
}

/** Keys fetched over plain HTTP could be replaced in transit. */
export function isSecureUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url?.protocol === 'http:') return ['127.0.0.1', '[::1]', 'localhost'].includes(url.hostname);
  return url?.protocol === 'https:';
}

async function discover(issuer: string, signal: AbortSignal): Promise<string> {
  const url = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const { issuer: declared, jwks_uri: keysUrl } = asFields(await fetchJson(url, signal));
  if (!isSameIssuer(declared, issuer)) throw new Error(`${url} names a different issuer`);
  if (typeof keysUrl === 'string' && isSecureUrl(keysUrl)) return keysUrl;
  throw new Error(`${url} has no https jwks_uri`);
}

async function fetchJson(url: string, signal: AbortSignal): Promise<unknown> {
  const response = await fetch(url, { signal, redirect: 'error' });
  const parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of response.body ?? []) {
    bytes += part.length;
    if (bytes > DOCUMENT_BYTES_MAX) throw new Error(`${url} returned more than 1 MiB`);
    parts.push(part);
  }
  if (!response.ok) throw new Error(`${url} returned ${response.status}`);
  return parseSecretJson(Buffer.concat(parts).toString('utf8'), `the response of ${url}`);
}
