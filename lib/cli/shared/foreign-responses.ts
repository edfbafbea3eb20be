/** Explains a successful response that is not one of Varve's API. The client trusts the fields of a response. */
import { debuglog } from 'node:util';
import { ClientError } from '../../client/shared/client-error.ts';
import { WRONG_TEMPLATE } from '../../core/emulator-url.ts';
import { VERSION } from '../../core/version.ts';

const debug = debuglog('varve');

/**
 * An emulator cannot stream. Behind a URL that is set to stream, it sends the function's whole result as the body,
 * with the status 200 and none of its headers.
 */
export async function rejectWrappedResult(response: Response): Promise<Response> {
  const { ok, headers } = response;
  const isBare = headers.get('content-type') === 'application/octet-stream';
  if (!ok || !isBare || headers.has('x-request-id')) return response;
  if (!/^\{"statusCode": ?\d+, ?"headers":/.test(await response.clone().text())) return response;
  throw new ClientError(`the stage cannot respond on an emulator: ${WRONG_TEMPLATE}`, {
    code: 'bad_answer',
    sideEffects: 'possible',
  });
}

/**
 * `urls` have responded before the error. A missing or mistyped field shows as a TypeError where it is first used, and
 * so does a bug.
 */
export function explainMisfit<Failure>(error: Failure, urls: readonly string[]): Failure | Error {
  if (urls.length === 0) return error;
  // Those of Node and of `fetch` have a code or a cause, and a message that is meant to be read.
  if (!(error instanceof TypeError) || 'code' in error || 'cause' in error) return error;
  debug('%s', error.stack);
  return new Error(
    `cannot use the response from ${urls.join(' or ')}; check that Varve runs there, in a version that fits this command (${VERSION}). If it does, this is a bug, and NODE_DEBUG=varve shows the details`,
  );
}
