/** Creates and checks password hashes. scrypt runs in Node's thread pool. */

import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import {
  DIGEST_BYTES,
  parseHash,
  SCRYPT_BYTES_MAX,
  type ScryptHash,
} from '../core/access/users.ts';

/** 32 MiB per hash. Each hash records its own cost. */
const COST: ScryptHash['cost'] = { N: 2 ** 15, r: 8, p: 1 };
const SALT_BYTES = 16;
const KEY_BYTES = 32;
const SECRET = /^varve_[0-9a-f]{40}$/;

export async function hashPassword(password: string, cost = COST): Promise<string> {
  const salt = randomBytes(SALT_BYTES);
  const key = await derive(password, salt, { cost, bytes: KEY_BYTES });
  const encoded = [salt, key].map((bytes) => bytes.toString('base64').replaceAll('=', ''));
  return `$scrypt$ln=${Math.log2(cost.N)},r=${cost.r},p=${cost.p}$${encoded.join('$')}`;
}

/** 160 random bits need no slow hash. */
export function generateSecret(): { secret: string; hash: string } {
  const [secret, salt] = [`varve_${randomBytes(20).toString('hex')}`, randomBytes(SALT_BYTES)];
  const digest = createHash('sha256').update(salt).update(secret).digest();
  return { secret, hash: `$rabbit-sha256$${Buffer.concat([salt, digest]).toString('base64')}` };
}

export function matchesSecret(password: string, text: string | undefined): boolean {
  return SECRET.test(password) && matchesDigest(password, parseHash(text ?? ''));
}

function matchesDigest(password: string, hash: ReturnType<typeof parseHash>): boolean {
  if (!hash || hash.algorithm === 'scrypt') return false;
  const bytes = Buffer.from(hash.value, 'base64');
  const saltBytes = bytes.length - DIGEST_BYTES[hash.algorithm];
  const digest = createHash(hash.algorithm).update(bytes.subarray(0, saltBytes)).update(password);
  return timingSafeEqual(digest.digest(), bytes.subarray(saltBytes));
}

export async function matchesHash(password: string, text: string | undefined): Promise<boolean> {
  const hash = parseHash(text ?? '');
  if (hash?.algorithm === 'scrypt') {
    const [salt, key] = [Buffer.from(hash.salt, 'base64'), Buffer.from(hash.key, 'base64')];
    return timingSafeEqual(key, await derive(password, salt, { ...hash, bytes: key.length }));
  }
  if (matchesDigest(password, hash)) return true;
  // Otherwise the time of a failure would reveal which names exist.
  await hashPassword(password);
  return false;
}

function derive(
  password: string,
  salt: Buffer,
  { cost, bytes }: { readonly cost: ScryptHash['cost']; readonly bytes: number },
): Promise<Buffer> {
  return new Promise((resolve, reject) =>
    scrypt(password, salt, bytes, { ...cost, maxmem: 2 * SCRYPT_BYTES_MAX }, (error, key) =>
      error ? reject(error) : resolve(key),
    ),
  );
}
