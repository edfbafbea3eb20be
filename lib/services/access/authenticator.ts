/** Authentication for every protocol, and the end of open work whose credentials stop being valid (SPEC A7). */

import type { Principal, TokenPrincipal } from '../../core/access/permission.ts';
import { TOKEN_EXPIRED } from '../../core/access/token-claims.ts';
import type { Clock } from '../../ports/clock.ts';
import type { AuditLog } from '../../ports/telemetry.ts';
import { onExpiry, unauthenticated } from './authorize.ts';
import type { TokenVerifier } from './token-verifier.ts';
import type { Login, UserDirectory } from './user-directory.ts';

/** How often open work is checked. Keys and users reload at their own intervals. */
const CHECK_MS = 1_000;
const JWT = /^ey[\w-]+\.[\w-]+\.[\w-]*$/;

export interface Access {
  readonly authenticator: Authenticator;
  readonly audit: AuditLog;
}

export type Credentials = Login | { readonly token: string };

interface Sources {
  readonly tokens?: TokenVerifier | undefined;
  readonly users?: UserDirectory | undefined;
}

interface Watch {
  readonly principal: TokenPrincipal;
  end(reason: string): void;
}

export class Authenticator {
  readonly tokens: TokenVerifier | undefined;
  readonly users: UserDirectory | undefined;
  readonly #clock: Clock;
  readonly #watches = new Set<Watch>();
  /** Set while there are watches. */
  #cancelCheck: (() => void) | undefined;

  constructor({ tokens, users }: Sources, clock: Clock) {
    this.tokens = tokens;
    this.users = users;
    this.#clock = clock;
  }

  get methods(): ('token' | 'password')[] {
    return [
      ...(this.tokens ? ['token' as const] : []),
      ...(this.users ? ['password' as const] : []),
    ];
  }

  /** The synchronous shortcut for hot paths. If it returns undefined, call {@link verify}. */
  cached(credentials: Credentials): TokenPrincipal | undefined {
    return 'token' in credentials
      ? this.tokens?.cached(credentials.token)
      : this.users?.cached(credentials);
  }

  async verify(credentials: Credentials): Promise<TokenPrincipal> {
    const principal = await ('token' in credentials
      ? this.tokens?.verify(credentials.token)
      : this.users?.verify(credentials));
    if (principal) return principal;
    throw unauthenticated('this service does not accept tokens; send a user name and password');
  }

  /** For a protocol with only a name and a password, where the password may be a token. */
  async logIn(login: Login): Promise<TokenPrincipal> {
    const isToken = this.tokens && (!this.users || JWT.test(login.password));
    return await this.verify(isToken ? { token: login.password } : login);
  }

  /** For the audit log. An unknown name is left out, because it may be a misplaced password. */
  knownName(name: string | undefined): string | undefined {
    return name !== undefined && this.users?.has(name) ? name : undefined;
  }

  /**
   * Calls `end` once when the token expires, its key is withdrawn, or the user is removed or changed. Returns a
   * function that cancels this.
   */
  watch(principal: Principal, end: (reason: string) => void): () => void {
    if (principal.kind !== 'token' || principal.isRole) return () => {};
    let cancelExpiry = () => {};
    const cancel = () => {
      cancelExpiry();
      this.#watches.delete(watch);
      this.#schedule();
    };
    const watch: Watch = {
      principal,
      end(reason) {
        cancel();
        end(reason);
      },
    };
    this.#watches.add(watch);
    this.#schedule();
    cancelExpiry = onExpiry(this.#clock, principal, () => watch.end(TOKEN_EXPIRED));
    return cancel;
  }

  /** The alarm runs only during open work, so it also suits a function, which is frozen in between. */
  #schedule(): void {
    if (this.#watches.size > 0) {
      this.#cancelCheck ??= this.#clock.alarm(CHECK_MS, () => void this.#check());
      return;
    }
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
  }

  async #check(): Promise<void> {
    await Promise.all([this.tokens?.refresh(), this.users?.refresh()]);
    for (const { principal, end } of this.#watches) {
      if (principal.isUser) {
        if (!this.users?.isCurrent(principal)) end('the user was removed or changed');
      } else if (!this.tokens?.isCurrent(principal)) end("the token's signing key was withdrawn");
    }
    this.#cancelCheck?.();
    this.#cancelCheck = undefined;
    this.#schedule();
  }
}
