/** Runs the `varve` command with given scopes, against an in-process API that requires tokens. */
import { onTestFinished } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { runCli } from './cli.ts';
import { listen } from './http/listen.ts';
import { ALL_SCOPES, securedApi } from './http/secured-api.ts';
import { sign } from './tokens.ts';

export async function scopedCli() {
  const { api } = await securedApi();
  const listening = await listen(api);
  onTestFinished(() => listening[Symbol.asyncDispose]());
  const url = `http://127.0.0.1:${listening.port}`;
  return {
    api,
    owner: connect({ url, token: await sign({ scope: ALL_SCOPES }) }),
    run: async (scope: string, command: string) =>
      runCli(command, { env: { VARVE_URL: url, VARVE_TOKEN: await sign({ scope }) } }),
  };
}
