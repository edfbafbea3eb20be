/** A stage whose requests to AWS go to a function of the test. */
import { devNull } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { Account } from '../../lib/deploy/stage/account.ts';
import { Stage } from '../../lib/deploy/stage/stage.ts';

export const ENDPOINT = 'http://127.0.0.1:1';
export const ACCOUNT = '123456789012';

/** The variables of a command. The SDK reads its credentials and profiles from the process, so those are set there. */
export function shell(variables: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  const ofProcess = {
    AWS_PROFILE: undefined,
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: ENDPOINT,
    AWS_CONFIG_FILE: join(import.meta.dirname, 'aws-config.ini'),
    AWS_SHARED_CREDENTIALS_FILE: devNull,
  };
  for (const [name, value] of Object.entries(ofProcess)) vi.stubEnv(name, value);
  onTestFinished(() => vi.unstubAllEnvs());
  return { AWS_ENDPOINT_URL: ENDPOINT, ...variables };
}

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
  return new Stage(account, ACCOUNT, 'prod');
}
