/** An in-process API that requires tokens, called with the scopes of one. */
import { onTestFinished } from 'vitest';
import { createApi } from '../api.ts';
import { bearer, requireTokens } from '../tokens.ts';

export const ALL_SCOPES = 'configure:*/* write:*/* read:*/*';

export async function securedApi(store = 'embedded') {
  const api = createApi({ store });
  onTestFinished(api.close);
  const audit = await requireTokens(api);
  const call = async (scope, line, body) =>
    await api.call(line, { headers: await bearer(scope), body });
  const status = async (...args) => (await call(...args)).status;
  const json = async (...args) => (await call(...args)).json();
  return { api, audit, status, json };
}
