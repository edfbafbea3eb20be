/** The users file: names, password hashes and scopes (SPEC A12). Errors never quote a hash. */

import { asFields, type Fields } from '../../wire/fields.ts';
import { quote } from '../quote.ts';
import { parseScope } from './permission.ts';

export interface User {
  readonly name: string;
  readonly password_hash: string;
  readonly scopes: readonly string[];
}

/** `salt` and `key` are base64. */
export interface ScryptHash {
  readonly algorithm: 'scrypt';
  readonly cost: { readonly N: number; readonly r: number; readonly p: number };
  readonly salt: string;
  readonly key: string;
}

/** Imported from a broker. `value` is the base64 of a salt, followed by the digest of the salt and the password. */
interface BrokerHash {
  readonly algorithm: keyof typeof DIGEST_BYTES;
  readonly value: string;
}

export const DIGEST_BYTES = { sha256: 32, sha512: 64, md5: 16 } as const;
/** Bounds both the memory and the time of one check. */
export const SCRYPT_BYTES_MAX = 256 * 1024 * 1024;
export const PASSWORD_BYTES_MAX = 1_024;

const SCRYPT =
  /^\$scrypt\$ln=([1-9]\d?),r=([2-9]|[1-9]\d),p=([1-9]\d?)\$([A-Za-z0-9+/]{11,})\$([A-Za-z0-9+/]{22,})$/;
const BROKER = /^\$rabbit-(sha256|sha512|md5)\$([A-Za-z0-9+/]+)={0,2}$/;

export function parseHash(text: string): ScryptHash | BrokerHash | undefined {
  const [, name, value = ''] = BROKER.exec(text) ?? [];
  if (name !== undefined) {
    const algorithm = name as BrokerHash['algorithm'];
    return (value.length * 3) >> 2 >= DIGEST_BYTES[algorithm] ? { algorithm, value } : undefined;
  }
  const [, ln, r, p, salt = '', key = ''] = SCRYPT.exec(text) ?? [];
  const cost = { N: 2 ** Number(ln), r: Number(r), p: Number(p) };
  return 128 * cost.N * cost.r * cost.p <= SCRYPT_BYTES_MAX
    ? { algorithm: 'scrypt', cost, salt, key }
    : undefined;
}

/** HTTP Basic ends the name at the first colon. */
export function userNameError(name: string): string | undefined {
  return /^[^:\p{Cc}\p{Cs}]{1,255}$/u.test(name)
    ? undefined
    : 'a user name must have 1 to 255 characters, without a colon or control characters';
}

/** Throws at the first fault. */
export function parseUsers(text: string): User[] {
  const { users } = asFields(parseSecretJson(text));
  if (!Array.isArray(users)) throw new Error('the file must be a JSON object with a "users" array');
  const names = new Set<string>();
  return users.map((entry, index) => {
    // `userError` checks these types.
    const { name, password_hash, scopes } = asFields(entry) as Fields & User;
    const reason = names.has(name)
      ? `${quote(name)} is listed twice`
      : userError({ name, password_hash, scopes });
    if (reason !== undefined) throw new Error(`users[${index}]: ${reason}`);
    names.add(name);
    return { name, password_hash, scopes };
  });
}

function userError({
  name,
  password_hash: hash,
  scopes,
}: Record<keyof User, unknown>): string | undefined {
  if (typeof name !== 'string') return 'name must be a string';
  if (typeof hash !== 'string' || !parseHash(hash))
    return 'password_hash must be a hash from varve users add or varve users import';
  if (!Array.isArray(scopes)) return 'scopes must be an array';
  const bad = scopes.findIndex((scope) => typeof scope !== 'string' || !parseScope(scope));
  return bad < 0
    ? userNameError(name)
    : `scopes[${bad}] must be a scope such as read:*/orders or tag:monitoring`;
}

/** Accepts a byte order mark. Drops the parser's message, which quotes the text. */
export function parseSecretJson(text: string, subject = 'the file'): unknown {
  try {
    return JSON.parse(text.replace(/^\uFEFF/, ''));
  } catch {
    // biome-ignore lint/style/useErrorCause: the cause could quote a hash or a private key.
    throw new Error(`${subject} is not valid JSON`);
  }
}
