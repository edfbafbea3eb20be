/** The authenticated user of a connection, for the protocols that RabbitMQ's clients speak (SPEC AM2, RS2). */
import { ANONYMOUS, ANYONE, type Principal } from '../../core/access/permission.ts';
import { quote } from '../../core/quote.ts';
import { DAMAGE_ADVICE, DISK_FULL_ADVICE, isCorrupt, isDiskFull } from '../../ports/store-error.ts';
import type { AuditLog, LogFields } from '../../ports/telemetry.ts';
import type { Access } from '../../services/access/authenticator.ts';
import { unauthenticated } from '../../services/access/authorize.ts';
import type { Protocol } from './refusals.ts';

export const GUEST = 'guest';

export class Login {
  principal: Principal = ANONYMOUS;
  readonly #protocol: Protocol;
  readonly #access: Access | undefined;
  readonly #address: string | undefined;
  /** The name in the login, if such a user exists. */
  #claimedUser: string | undefined;

  constructor(protocol: Protocol, access: Access | undefined, address: string | undefined) {
    this.#protocol = protocol;
    this.#access = access;
    this.#address = address;
  }

  get user(): string {
    return userOf(this.principal);
  }

  /** The password may be a token. */
  async verify(name: string, password: string): Promise<Principal> {
    const authenticator = this.#access?.authenticator;
    this.#claimedUser = authenticator?.knownName(name);
    if (authenticator) return await authenticator.logIn({ name, password, address: this.#address });
    if (name === GUEST && password === GUEST) return ANYONE;
    throw unauthenticated(
      'this server has no users or token settings; log in as guest with the password guest',
    );
  }

  isSameUser(renewed: Principal): boolean {
    return userOf(renewed) === this.user;
  }

  /** Identifies the connection in audit lines and in the record of removals. */
  readonly caller = (): LogFields => {
    const subject = this.principal.kind === 'token' ? this.user : null;
    return {
      protocol: this.#protocol,
      subject,
      ...(subject === null && this.#claimedUser && { user: this.#claimedUser }),
      address: this.#address,
    };
  };

  audit(event: Parameters<AuditLog>[0], details: Parameters<AuditLog>[1]): void {
    this.#access?.audit(event, { ...this.caller(), ...details });
  }
}

function userOf(principal: Principal): string {
  return principal.kind === 'token' ? principal.subject : GUEST;
}

/** Undefined if a client may open the vhost. */
export function vhostError(requested: string, own: string | undefined): string | undefined {
  if (requested === '/' || requested === own) return undefined;
  return `vhost ${quote(requested)} does not exist; use "/", or set VARVE_VHOST on the server`;
}

/** The error message for a client after a failure of the server or its store. */
export function failureAdvice(error: unknown): string {
  if (isCorrupt(error))
    return `stored data is corrupt, and the server's log names it; ${DAMAGE_ADVICE}`;
  if (isDiskFull(error)) return DISK_FULL_ADVICE;
  return 'the operation failed and may have taken effect; reconnect and retry';
}
