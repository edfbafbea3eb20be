/** The address and credentials of a copy's destination, and errors that name its flags. */
import { ClientError } from '../../client/shared/client-error.ts';
import { UsageError } from '../../core/usage-error.ts';
import { withoutHttpAdvice } from '../../reports/loading.ts';
import { actualKind } from '../shared/advice.ts';
import { Context } from '../shared/context.ts';

export interface ServiceFlags {
  readonly toUrl?: string;
  readonly toToken?: string;
  readonly toSign?: string;
  readonly toProfile?: string;
}

/** Has its own advice, because the usual one is about `--url` and its service. */
export class DestinationError extends Error {}

/** The source's token or password is never sent to `--to-url`. */
export function destinationContext(
  source: Context,
  { toUrl, toToken, toSign, toProfile }: ServiceFlags,
): Context {
  const { env, stdin, stdout, stderr, on, cwd } = source.host;
  if (toUrl === '') throw new UsageError('--to-url is empty; give an address, or omit it');
  const own = {
    VARVE_TOKEN: toToken ?? env['VARVE_TO_TOKEN'],
    VARVE_USERNAME: env['VARVE_TO_USERNAME'],
    VARVE_PASSWORD: env['VARVE_TO_PASSWORD'],
    VARVE_SIGN: toSign,
  };
  if (![toUrl, toProfile, ...Object.values(own)].some(Boolean)) return source;
  if (own.VARVE_TOKEN && (toSign || toProfile))
    throw new UsageError('use either --to-token, or --to-sign and --to-profile');
  return new Context(
    { env: own, stdin, stdout, stderr, on, cwd },
    { url: toUrl ?? source.address.url, profile: toProfile },
    source.responders,
  );
}

export function explainDestination(error: unknown, { address }: Context): never {
  if (!(error instanceof ClientError)) throw error;
  throw new DestinationError(`destination ${address.url}: ${reasonOf(error)}`, { cause: error });
}

function reasonOf(error: ClientError): string {
  const { code, status } = error;
  if (code === 'publisher_fenced') return 'another run of this copy is ahead; let that one finish';
  const message = withoutHttpAdvice(error);
  if (code === 'stream_not_found' && !actualKind(error))
    return `${message}; to create it, add --create`;
  if (status !== 401) return message;
  return `${message}; pass --to-token or VARVE_TO_TOKEN, or set VARVE_TO_USERNAME and VARVE_TO_PASSWORD`;
}
