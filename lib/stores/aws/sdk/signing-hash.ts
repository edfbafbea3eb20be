/**
 * SHA-256 for the SDK's signer. The SDK's own class imports the signing key for every request, which takes several
 * times as long as the signature.
 */
import { createHash, createHmac, createSecretKey, type KeyObject } from 'node:crypto';

type Data = string | ArrayBuffer | ArrayBufferView;

/** The signer reuses a day's key, and never changes its bytes. */
const importedKeys = new WeakMap<object, KeyObject>();

export class SigningHash {
  readonly #hash: ReturnType<typeof createHash | typeof createHmac>;

  constructor(secret?: Data) {
    this.#hash = secret === undefined ? createHash('sha256') : createHmac('sha256', keyOf(secret));
  }

  update(data: Data): void {
    this.#hash.update(typeof data === 'string' ? data : bytesOf(data));
  }

  digest(): Promise<Uint8Array> {
    return Promise.resolve(this.#hash.digest());
  }
}

function keyOf(secret: Data): KeyObject | string {
  if (typeof secret === 'string') return secret;
  const key = importedKeys.get(secret) ?? createSecretKey(bytesOf(secret));
  importedKeys.set(secret, key);
  return key;
}

function bytesOf(data: Exclude<Data, string>): Uint8Array {
  return ArrayBuffer.isView(data)
    ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength)
    : new Uint8Array(data);
}
