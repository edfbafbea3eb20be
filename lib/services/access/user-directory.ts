/** Checks passwords against the users file, follows changes to it, and limits failed logins (SPEC A12, A13). */

import { LRUCache } from 'lru-cache';
import { resolveScopes, type TokenPrincipal } from '../../core/access/permission.ts';
import { PASSWORD_BYTES_MAX, parseUsers, type User } from '../../core/access/users.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { UserSource } from '../../ports/user-source.ts';
import { KeyedMutex } from '../shared/keyed-mutex.ts';
import { invalid, LogError } from '../shared/log-error.ts';
import { unauthenticated } from './authorize.ts';
import { createRateLimiter, type RateLimiter } from './rate-limiter.ts';

const RELOAD_MS = 1_000;
const LOGINS_MAX = 100_000;

export interface Login {
  readonly name: string;
  readonly password: string;
  /** The peer's IP address. */
  readonly address: string | undefined;
  /** Logins wait only for those of the same lane. */
  readonly lane?: 'mqtt';
  /** If true at its turn, the login fails without a hash and is not counted. */
  isAbandoned?(): boolean;
}

interface DirectoryDependencies {
  readonly source: UserSource;
  readonly clock: Clock;
  readonly telemetry: Telemetry;
}

/** Replaced when the user changes, which invalidates its principal and its logins. */
interface Account {
  readonly user: User;
  readonly principal: TokenPrincipal;
  /** The password that matched the hash. A set, because its lookup time does not reveal a common prefix. */
  readonly verified: Set<string>;
}

export class UserDirectory {
  readonly #vhost: string;
  readonly #dependencies: DirectoryDependencies;
  /** Keyed by address too. Otherwise anyone could test guesses against the cache, past the limits. */
  readonly #logins = new LRUCache<string, TokenPrincipal>({
    maxSize: LOGINS_MAX,
    sizeCalculation: () => 1,
  });
  readonly #nameFailures: RateLimiter;
  readonly #addressFailures: RateLimiter;
  readonly #turns = new KeyedMutex();
  #accounts = new Map<string, Account>();
  #text: string | undefined;
  #fault: string | undefined;
  #loading: Promise<void> | undefined;
  #loadedMs = Number.NEGATIVE_INFINITY;

  constructor(vhost: string, dependencies: DirectoryDependencies) {
    this.#vhost = vhost;
    this.#dependencies = dependencies;
    // The first is lower, so that one client with an old password does not block its neighbors.
    this.#nameFailures = createRateLimiter(1, dependencies.clock, 10);
    this.#addressFailures = createRateLimiter(3, dependencies.clock, 30);
  }

  has(name: string): boolean {
    return this.#accounts.has(name);
  }

  isCurrent(principal: TokenPrincipal): boolean {
    return this.#accounts.get(principal.subject)?.principal === principal;
  }

  /** The synchronous shortcut for hot paths. If it returns undefined, call {@link verify}. */
  cached(login: Login): TokenPrincipal | undefined {
    return this.#isStale() ? undefined : this.#loggedIn(login);
  }

  /** Throws `unauthenticated` or `rate_limited`. Neither reveals whether the name exists. */
  async verify(login: Login): Promise<TokenPrincipal> {
    await this.refresh();
    // One at a time per address, so that concurrent guesses are counted and concurrent logins share a hash.
    const principal =
      this.#loggedIn(login) ??
      (await this.#turns.run(
        `address ${login.lane} ${login.address}`,
        async () => this.#loggedIn(login) ?? (await this.#check(login)),
      ));
    return this.isCurrent(principal) ? principal : await this.verify(login);
  }

  /** Reads the file now, and rejects if it is invalid. */
  async load(): Promise<void> {
    const text = await this.#dependencies.source.load();
    if (text === this.#text) return;
    this.#accounts = new Map(parseUsers(text).map((user) => [user.name, this.#accountOf(user)]));
    this.#text = text;
  }

  /** Reads the file if that is due. After a failure the previous users stay in effect. */
  async refresh(): Promise<void> {
    if (!this.#isStale()) return;
    this.#loading ??= this.#reload();
    await this.#loading;
  }

  #isStale(): boolean {
    return this.#dependencies.clock.elapsedMs() - this.#loadedMs >= RELOAD_MS;
  }

  async #reload(): Promise<void> {
    const { clock, telemetry } = this.#dependencies;
    try {
      await this.load();
      this.#fault = undefined;
    } catch (error) {
      if (String(error) !== this.#fault) telemetry.error('users_load_failed', { error });
      this.#fault = String(error);
    }
    this.#loadedMs = clock.elapsedMs();
    this.#loading = undefined;
  }

  #accountOf(user: User): Account {
    const before = this.#accounts.get(user.name);
    if (before && JSON.stringify(before.user) === JSON.stringify(user)) return before;
    const principal: TokenPrincipal = {
      kind: 'token',
      isUser: true,
      subject: user.name,
      expiresMs: Number.POSITIVE_INFINITY,
      ...resolveScopes(user.scopes, this.#vhost),
    };
    return { user, principal, verified: new Set() };
  }

  #loggedIn(login: Login): TokenPrincipal | undefined {
    const account = this.#accounts.get(login.name);
    const isKnown = account && this.#logins.get(clientOf(login)) === account.principal;
    const isValid =
      (isKnown && account.verified.has(login.password)) ||
      this.#dependencies.source.matchesSecret(login.password, account?.user.password_hash);
    return isValid ? account?.principal : undefined;
  }

  async #check(login: Login): Promise<TokenPrincipal> {
    const [client, address] = [clientOf(login), String(login.address)];
    if (!this.#nameFailures.hasQuota(client) || !this.#addressFailures.hasQuota(address)) {
      throw new LogError('too many failed logins from this address; check the password and retry', {
        code: 'rate_limited',
        details: { retry_after: 1 },
      });
    }
    const account = this.#accounts.get(login.name);
    if ((await this.#matches(login, account)) && account) {
      account.verified.add(login.password);
      this.#logins.set(client, account.principal);
      return account.principal;
    }
    this.#nameFailures.tryAcquire(client);
    this.#addressFailures.tryAcquire(address);
    throw unauthenticated('the user name or the password is wrong');
  }

  async #matches(login: Login, account: Account | undefined): Promise<boolean> {
    const { password } = login;
    if (account?.verified.has(password)) return true;
    if (password === '' || password.length > PASSWORD_BYTES_MAX) return false;
    // One hash at a time per lane, because file access needs the same thread pool.
    return await this.#turns.run(`hash ${login.lane}`, async () => {
      if (login.isAbandoned?.())
        throw invalid('password', 'the connection ended while its password waited to be checked');
      return await this.#dependencies.source.matches(password, account?.user.password_hash);
    });
  }
}

/** Truncated, because the name is not validated yet. A valid one has at most 510 UTF-16 units. */
function clientOf({ address, name }: Login): string {
  return `${address} ${name.length > 510 ? '' : name}`;
}
