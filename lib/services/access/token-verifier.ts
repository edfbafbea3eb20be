/** Verifies JWTs for any protocol, and caches both keys and verified tokens (SPEC A1, A9). */

import { compactVerify, decodeJwt, decodeProtectedHeader } from 'jose';
import { LRUCache } from 'lru-cache';
import type { TokenPrincipal } from '../../core/access/permission.ts';
import type { TokenPolicy } from '../../core/access/token-claims.ts';
import { principalOf } from '../../core/access/token-claims.ts';
import type { Clock } from '../../ports/clock.ts';
import type { KeySource } from '../../ports/key-source.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import { asFields } from '../../wire/fields.ts';
import { LogError } from '../shared/log-error.ts';
import { unauthenticated } from './authorize.ts';
import { importKeys, type SigningKeys, slotOf } from './signing-keys.ts';

/** Leaves time to reload and to end open work, so that a withdrawn key is trusted for at most five minutes. */
const KEYS_TTL_MS = 290_000;
/** Minimum time between loads, so that unknown key ids cannot flood the provider. */
const RELOAD_MS = 10_000;
/** Shorter, because nothing can be verified until the first load succeeds. */
const FIRST_LOAD_RETRY_MS = 1_000;
const TOKEN_CHARS_MAX = 16 * 1024;
const CACHED_CHARS_MAX = 8 * 1024 * 1024;

export interface VerifierDependencies {
  readonly keys: KeySource;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
}

interface KeySet extends SigningKeys {
  readonly text: string;
  readonly ids: ReadonlySet<unknown>;
  readonly identities: ReadonlySet<string>;
  /** Part of the key set, so that withdrawing a key also evicts its tokens. */
  readonly verified: LRUCache<string, TokenPrincipal>;
}

export class TokenVerifier {
  readonly #policy: TokenPolicy;
  readonly #dependencies: VerifierDependencies;
  /** The identity of the key that signed each principal's token. */
  readonly #signers = new WeakMap<TokenPrincipal, string>();
  #keys: KeySet | undefined;
  #loading: Promise<void> | undefined;
  #attemptedMs = Number.NEGATIVE_INFINITY;
  #hasFailed = false;

  constructor(policy: TokenPolicy, dependencies: VerifierDependencies) {
    this.#policy = policy;
    this.#dependencies = dependencies;
  }

  /** The synchronous shortcut for hot paths. If it returns undefined, call {@link verify}. */
  cached(token: string): TokenPrincipal | undefined {
    const principal = this.#keys?.verified.get(token);
    const nowMs = this.#dependencies.clock.nowMs();
    return principal && principal.expiresMs > nowMs && !this.#isStale(nowMs)
      ? principal
      : undefined;
  }

  /** Throws `unauthenticated`, or `unavailable` if no keys have ever been loaded. Errors never quote the token. */
  async verify(token: string): Promise<TokenPrincipal> {
    const cached = this.cached(token);
    if (cached !== undefined) return cached;
    const { algorithms } = this.#policy;
    const decoded = decode(token);
    if (decoded === undefined) throw unauthenticated('the token must be a JWT of at most 16 KiB');
    const { alg = '', kid } = decoded.header;
    if (!algorithms.includes(alg))
      throw unauthenticated(`the token must be signed with ${algorithms.join(' or ')}`);
    if (typeof kid !== 'string') throw unauthenticated("the token's header must have a kid");
    const keys = await this.#keysFor(kid);
    if (!keys.ids.has(kid)) throw unauthenticated("the token's kid is not in the key set");
    const signer = keys.usable.get(slotOf(alg, kid));
    if (signer === undefined) {
      throw unauthenticated(
        keys.faults.get(slotOf(alg, kid)) ?? `the token's kid names no ${alg} signing key`,
      );
    }
    await compactVerify(token, signer.key, { algorithms: [...algorithms] }).catch(() => {
      throw unauthenticated("the token's signature is invalid");
    });
    const principal = principalOf(decoded.claims, this.#policy, this.#dependencies.clock.nowMs());
    if (principal.kind === 'reject') throw unauthenticated(principal.reason);
    this.#signers.set(principal, signer.identity);
    keys.verified.set(token, principal, { size: token.length });
    return principal;
  }

  /** False once the key that signed the principal's token has left the key set. */
  isCurrent(principal: TokenPrincipal): boolean {
    return this.#keys?.identities.has(this.#signers.get(principal) ?? '') === true;
  }

  /** Reloads the keys if they are in use and due. */
  async refresh(): Promise<void> {
    if (this.#keys && this.#isStale(this.#dependencies.clock.nowMs())) await this.#reloadOnce();
  }

  /** Loads the keys now. Rejects if that fails, or if there are keys but none can verify a token. */
  async checkKeys(): Promise<void> {
    const { ids, usable, faults } = await this.#load();
    if (ids.size === 0 || usable.size > 0) return;
    const algorithms = this.#policy.algorithms.join(' or ');
    throw new Error(
      [...faults.values()].join('; ') ||
        `the key set has no ${algorithms} signing key with a kid; check it and VARVE_JWT_ALGORITHMS`,
    );
  }

  async #load(): Promise<KeySet> {
    const { keys } = asFields(await this.#dependencies.keys.load());
    if (!Array.isArray(keys) || !keys.every((key) => key instanceof Object))
      throw new Error('the key set must be a JSON object with a "keys" array of objects');
    if (keys.some((key) => key.d !== undefined))
      throw new Error('the key set must contain only public keys');
    const text = JSON.stringify(keys);
    if (text === this.#keys?.text) return this.#keys;
    const imported = await importKeys(keys, this.#policy.algorithms);
    for (const reason of imported.faults.values())
      this.#dependencies.telemetry.warn('key_unusable', { reason });
    this.#keys = {
      ...imported,
      text,
      ids: new Set(keys.map(({ kid }) => kid)),
      identities: new Set([...imported.usable.values()].map(({ identity }) => identity)),
      verified: new LRUCache({ maxSize: CACHED_CHARS_MAX }),
    };
    return this.#keys;
  }

  /** Uses wall time, because monotonic time may stand still in a frozen function. A backward step counts too. */
  #ageMs(nowMs: number): number {
    return Math.abs(nowMs - this.#attemptedMs);
  }

  #isStale(nowMs: number): boolean {
    // During an outage, only the request that retries waits for the provider.
    if (this.#hasFailed) return this.#loading === undefined && this.#ageMs(nowMs) >= RELOAD_MS;
    return this.#ageMs(nowMs) >= KEYS_TTL_MS;
  }

  async #keysFor(kid: string): Promise<KeySet> {
    const nowMs = this.#dependencies.clock.nowMs();
    const mayReload = this.#ageMs(nowMs) >= (this.#keys ? RELOAD_MS : FIRST_LOAD_RETRY_MS);
    // Awaited, because a function cannot work in the background.
    if (this.#isStale(nowMs) || (mayReload && !this.#keys?.ids.has(kid))) await this.#reloadOnce();
    if (this.#keys !== undefined) return this.#keys;
    throw new LogError(
      'the signing keys could not be loaded from the identity provider; retry the request',
      { code: 'unavailable' },
    );
  }

  #reloadOnce(): Promise<void> {
    this.#loading ??= this.#reload();
    return this.#loading;
  }

  async #reload(): Promise<void> {
    const { clock, telemetry } = this.#dependencies;
    try {
      await this.#load();
      this.#hasFailed = false;
    } catch (error) {
      this.#hasFailed = true;
      telemetry.error('key_load_failed', { error });
    }
    this.#attemptedMs = clock.nowMs();
    this.#loading = undefined;
  }
}

/** The result is untrusted until the signature is verified. */
function decode(token: string) {
  if (token.length > TOKEN_CHARS_MAX) return undefined;
  try {
    return { header: decodeProtectedHeader(token), claims: decodeJwt(token) };
  } catch {
    return undefined;
  }
}
