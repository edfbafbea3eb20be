/** The authenticated user of a connection, and the reporting of its errors (SPEC AM2, AM4). */
import { ANONYMOUS, ANYONE, type Principal } from '../../core/access/permission.ts';
import { DAMAGE_ADVICE, DISK_FULL_ADVICE, isCorrupt, isDiskFull } from '../../ports/store-error.ts';
import type { AuditLog, Telemetry } from '../../ports/telemetry.ts';
import type { TokenVerifier } from '../../services/access/token-verifier.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { ERROR_CODES } from '../../wire/error-codes.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import { decodeTable } from './codec/field-table.ts';
import type { Method, MethodName } from './codec/methods.ts';

const GUEST = 'guest';

export interface IdentityDependencies {
  readonly access?: { readonly verifier: TokenVerifier; readonly audit: AuditLog } | undefined;
  readonly telemetry: Telemetry;
}

export class Identity {
  principal: Principal = ANONYMOUS;
  readonly #dependencies: IdentityDependencies;
  readonly #address: string | undefined;

  constructor(dependencies: IdentityDependencies, address: string | undefined) {
    this.#dependencies = dependencies;
    this.#address = address;
  }

  get user(): string {
    return this.principal.kind === 'token' ? this.principal.subject : GUEST;
  }

  async logIn(method: Method<'connection.start-ok'>): Promise<void> {
    const [user, password] = credentials(method);
    const { access } = this.#dependencies;
    if (access)
      this.principal = await access.verifier.verify(typeof password === 'string' ? password : '');
    else if (user === GUEST && password === GUEST) this.principal = ANYONE;
    else
      throw new AmqpError(
        'ACCESS_REFUSED',
        'this server has no token settings; log in as guest with the password guest',
      );
  }

  async renew(token: string): Promise<void> {
    const renewed = await this.#dependencies.access?.verifier.verify(token);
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

function credentials({ mechanism, response }: Method<'connection.start-ok'>): unknown[] {
  if (mechanism === 'PLAIN') return response.toString().split('\0').slice(1);
  if (mechanism !== 'AMQPLAIN')
    throw new AmqpError('ACCESS_REFUSED', 'the mechanism must be PLAIN or AMQPLAIN');
  const { LOGIN, PASSWORD } = JSON.parse(decodeTable(response).json);
  return [LOGIN, PASSWORD];
}

/** Undefined if the server or its store caused the error. */
export function clientError(error: unknown): AmqpError | undefined {
  if (error instanceof AmqpError) return error;
  if (!(error instanceof LogError)) return undefined;
  const { status } = ERROR_CODES[error.code];
  // Advice that names an HTTP method does not apply here.
  const detail = error.message.replace(/; [^;"]*\b(?:PUT|PATCH)\b[^"]*$/, '');
  if (status === 401 || status === 403) return new AmqpError('ACCESS_REFUSED', detail);
  if (status === 404) return new AmqpError('NOT_FOUND', detail);
  return status < 500 ? preconditionFailed(detail) : undefined;
}

export function isMissing(error: unknown): boolean {
  return clientError(error)?.code === 404;
}

export function ignoreMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}
