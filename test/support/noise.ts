/** Deterministic, incompressible bytes. */

const MODULUS = 2_147_483_647;

export function noise(length: number): Uint8Array {
  let state = 1;
  const bytes = new Uint8Array(length);
  for (let at = 0; at < length; at++) {
    const product = state * 48_271;
    // Equals `product % MODULUS`, which is several times slower for numbers beyond 32 bits.
    state = product - Math.floor(product / MODULUS) * MODULUS;
    bytes[at] = state;
  }
  return bytes;
}
