/** The authenticated user of a connection, and the reporting of its errors (SPEC AM2, AM4). */
import { ANONYMOUS, ANYONE, type Principal } from '../../core/access/permission.ts';
import { DAMAGE_ADVICE, DISK_FULL_ADVICE, isCorrupt, isDiskFull } from '../../ports/store-error.ts';
import type { AuditLog, Telemetry } from '../../ports/telemetry.ts';
import type { Access } from '../../services/access/authenticator.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { ERROR_CODES } from '../../wire/error-codes.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import { decodeTable } from './codec/field-table.ts';
import type { Method, MethodName } from './codec/methods.ts';

const GUEST = 'guest';

export interface IdentityDependencies {
  readonly access?: Access | undefined;
  readonly telemetry: Telemetry;
}

export class Identity {
  principal: Principal = ANONYMOUS;
  readonly #dependencies: IdentityDependencies;
  readonly #address: string | undefined;
  /** The name in the login, if such a user exists. */
  #claimedUser: string | undefined;

  constructor(dependencies: IdentityDependencies, address: string | undefined) {
    this.#dependencies = dependencies;
    this.#address = address;
  }

  get user(): string {
    return this.principal.kind === 'token' ? this.principal.subject : GUEST;
  }

  async logIn(method: Method<'connection.start-ok'>): Promise<void> {
    const [name = '', password = ''] = credentials(method);
    const authenticator = this.#dependencies.access?.authenticator;
    this.#claimedUser = authenticator?.knownName(name);
    if (authenticator)
      this.principal = await authenticator.logIn({ name, password, address: this.#address });
    else if (name === GUEST && password === GUEST) this.principal = ANYONE;
    else
      throw new AmqpError(
        'ACCESS_REFUSED',
        'this server has no users or token settings; log in as guest with the password guest',
      );
  }

  async renew(password: string): Promise<void> {
    const login = { name: this.user, password, address: this.#address };
    const renewed = await this.#dependencies.access?.authenticator.logIn(login);
    if (!renewed) return;
    if (renewed.subject !== this.user)
      throw new AmqpError('ACCESS_REFUSED', 'the new token must have the same subject');
    this.principal = renewed;
  }

  audit(event: Parameters<AuditLog>[0], details: Parameters<AuditLog>[1]): void {
    const subject = this.principal.kind === 'token' ? this.user : null;
    this.#dependencies.access?.audit(event, {
      protocol: 'amqp',
      subject,
      ...(subject === null && this.#claimedUser && { user: this.#claimedUser }),
      address: this.#address,
      ...details,
    });
  }

  /** Logs denials and internal errors, and returns the error to send. */
  report(error: unknown, operation?: MethodName): AmqpError {
    const mapped = clientError(error);
    if (mapped?.code === 403)
      this.audit('access_denied', { operation, status: 403, reason: mapped.message });
    if (mapped) return mapped;
    this.#dependencies.telemetry.error('amqp_failed', { operation, error });
    if (isCorrupt(error))
      return preconditionFailed(
        `stored data is corrupt, and the server's log names it; ${DAMAGE_ADVICE}`,
      );
    if (isDiskFull(error)) return new AmqpError('INTERNAL_ERROR', DISK_FULL_ADVICE);
    return new AmqpError(
      'INTERNAL_ERROR',
      'the operation failed and may have taken effect; reconnect and retry',
    );
  }
}

function credentials({ mechanism, response }: Method<'connection.start-ok'>): string[] {
  if (mechanism === 'PLAIN') return response.toString().split('\0').slice(1);
  if (mechanism !== 'AMQPLAIN')
    throw new AmqpError('ACCESS_REFUSED', 'the mechanism must be PLAIN or AMQPLAIN');
  const { LOGIN, PASSWORD } = JSON.parse(decodeTable(response).json);
  return [LOGIN, PASSWORD].map((value) => (typeof value === 'string' ? value : ''));
}

/** Undefined if the server or its store caused the error. */
export function clientError(error: unknown): AmqpError | undefined {
  if (error instanceof AmqpError) return error;
  if (!(error instanceof LogError)) return undefined;
  const { status } = ERROR_CODES[error.code];
  const detail = error.message;
  // Only the limit on failed logins applies to AMQP.
  if (status === 401 || status === 403 || error.code === 'rate_limited')
    return new AmqpError('ACCESS_REFUSED', detail);
  if (status === 404) return new AmqpError('NOT_FOUND', detail);
  return status < 500 ? preconditionFailed(detail) : undefined;
}
