/** The authenticated user of a connection, and the reporting of its errors (SPEC AM2, AM4). */
import { isCorrupt } from '../../ports/store-error.ts';
import type { Telemetry } from '../../ports/telemetry.ts';
import type { Access } from '../../services/access/authenticator.ts';
import { LogError } from '../../services/shared/log-error.ts';
import { ERROR_CODES } from '../../wire/error-codes.ts';
import { failureAdvice, Login } from '../sockets/login.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import { decodeTable } from './codec/field-table.ts';
import type { Method, MethodName } from './codec/methods.ts';

export interface IdentityDependencies {
  readonly access?: Access | undefined;
  readonly telemetry: Telemetry;
}

export class Identity extends Login {
  readonly #dependencies: IdentityDependencies;

  constructor(dependencies: IdentityDependencies, address: string | undefined) {
    super('amqp', dependencies.access, address);
    this.#dependencies = dependencies;
  }

  async logIn(method: Method<'connection.start-ok'>): Promise<void> {
    const [name = '', password = ''] = credentials(method);
    this.principal = await this.verify(name, password);
  }

  async renew(password: string): Promise<void> {
    if (!this.#dependencies.access) return;
    const renewed = await this.verify(this.user, password);
    if (!this.isSameUser(renewed))
      throw new AmqpError('ACCESS_REFUSED', 'the new token must have the same subject');
    this.principal = renewed;
  }

  /** Logs denials and internal errors, and returns the error to send. */
  report(error: unknown, operation?: MethodName): AmqpError {
    const mapped = clientError(error);
    if (mapped?.code === 403)
      this.audit('access_denied', { operation, status: 403, reason: mapped.message });
    if (mapped) return mapped;
    this.#dependencies.telemetry.error('amqp_failed', { operation, error });
    const advice = failureAdvice(error);
    return isCorrupt(error) ? preconditionFailed(advice) : new AmqpError('INTERNAL_ERROR', advice);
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
