/** A stage whose requests to AWS go to a function of the test. */
import { onTestFinished, vi } from 'vitest';
import { Account } from '../../lib/cli/stage/account.ts';
import { Stage } from '../../lib/cli/stage/stage.ts';

export const ENDPOINT = 'http://127.0.0.1:1';

export const denied = () => new Response('<Code>AccessDenied</Code>', { status: 403 });
export const xml = (fields) =>
  new Response(
    Object.entries(fields)
      .map(([name, text]) => `<${name}>${text}</${name}>`)
      .join(''),
  );

/** `respond` gets the action, or else the path. It returns a response, a JSON value, or nothing for a missing resource. */
export function fakeStage(respond) {
  vi.stubGlobal('fetch', async (url, init) => {
    const request = new Request(url, init);
    const input = Object.fromEntries(new URLSearchParams(await request.text()));
    const action = input.Action ?? request.headers.get('x-amz-target')?.split('.')[1];
    const result = respond(action ?? new URL(url).pathname, input, request);
    if (result === undefined) return new Response('<Code>NotFound</Code>', { status: 404 });
    return result instanceof Response ? result : Response.json(result);
  });
  onTestFinished(() => vi.unstubAllGlobals());
  const credentials = async () => ({ accessKeyId: 'a', secretAccessKey: 'b' });
  const account = new Account('eu-west-1', { AWS_ENDPOINT_URL: ENDPOINT }, credentials);
  return new Stage(account, '123456789012', 'prod');
}
