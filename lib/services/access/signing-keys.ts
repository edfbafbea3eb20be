/** Imports a JSON Web Key Set, and finds out why a key cannot verify tokens (SPEC A9). */

import { type CryptoKey, createLocalJWKSet, errors, type JWK } from 'jose';
import { quote } from '../../core/quote.ts';
import { asFields } from '../../wire/fields.ts';

const RSA_BITS_MIN = 2_048;

export interface SigningKey {
  readonly key: CryptoKey;
  /** Equal across reloads for as long as the key itself is unchanged. */
  readonly identity: string;
}

export interface SigningKeys {
  /** By {@link slotOf}. */
  readonly usable: ReadonlyMap<string, SigningKey>;
  /** By {@link slotOf}: why a key that is meant for the algorithm is unusable. */
  readonly faults: ReadonlyMap<string, string>;
}

export function slotOf(alg: string, kid: string): string {
  return `${alg} ${kid}`;
}

/** Keys for other algorithms or for encryption are neither usable nor faults. */
export async function importKeys(
  keys: readonly JWK[],
  algorithms: readonly string[],
): Promise<SigningKeys> {
  const [usable, faults] = [new Map<string, SigningKey>(), new Map<string, string>()];
  for (const [kid, named] of Map.groupBy(keys, (key) => key.kid)) {
    if (typeof kid !== 'string') continue;
    const material = JSON.stringify(named.map(({ n, e, x, y }) => [n, e, x, y]));
    for (const alg of algorithms) {
      const [slot, key] = [slotOf(alg, kid), await importKey(named, alg)];
      if (typeof key === 'string') faults.set(slot, `the key ${quote(kid)} is unusable: ${key}`);
      else if (key) usable.set(slot, { key, identity: slot + material });
    }
  }
  return { usable, faults };
}

/** Returns a string for a fault. */
async function importKey(keys: JWK[], alg: string): Promise<CryptoKey | string | undefined> {
  try {
    const key = await createLocalJWKSet({ keys })({ alg });
    const { modulusLength: bits = RSA_BITS_MIN } = asFields(key.algorithm);
    return Number(bits) < RSA_BITS_MIN ? `it has ${bits} bits, and RSA needs ${RSA_BITS_MIN}` : key;
  } catch (error) {
    if (error instanceof errors.JWKSNoMatchingKey) return undefined;
    if (error instanceof errors.JWKSMultipleMatchingKeys) return 'its kid is listed more than once';
    const fields = { RS256: ['n', 'e'], ES256: ['x', 'y'] }[alg] ?? ['x'];
    const missing = fields.find((field) => keys.some((key) => !Object.hasOwn(key, field)));
    return missing ? `it lacks the field ${missing}` : `it is not a valid ${alg} public key`;
  }
}
