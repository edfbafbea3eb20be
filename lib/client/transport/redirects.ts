/** After 301 or 302, `fetch` repeats a POST as a GET, which writes nothing and can still succeed (SPEC LR28). */
import { ClientError } from '../shared/client-error.ts';

interface SentRequest {
  readonly method: string;
  readonly path: string;
}

const ADVICE =
  'a redirect with 301 or 302 turns a write into a read, so use the final URL, or redirect with 308';

/** How the service refuses such a GET, or a request that lost its credentials on the way to another origin. */
const REFUSALS: ReadonlySet<number | undefined> = new Set([400, 401, 403, 405]);

/** For a successful response that is not the result of the write. */
export function notWritten(result: string): ClientError {
  return new ClientError(`invalid response: it is not ${result}; ${ADVICE}`, {
    code: 'bad_answer',
  });
}

/** Whether a publish got a page of messages. */
export function isPageForPublish({ method, path }: SentRequest, response: Response): boolean {
  return method === 'POST' && path.endsWith('/messages') && response.headers.has('varve-next');
}

/** `fetch` does not tell the status of a redirect, so this is only a likely cause. */
export function withRedirectAdvice(
  error: ClientError,
  { method }: SentRequest,
  { redirected }: Response,
): ClientError {
  if (method !== 'POST' || !redirected || !REFUSALS.has(error.status)) return error;
  return new ClientError(`${error.message}. The request was redirected; ${ADVICE}`, error);
}
