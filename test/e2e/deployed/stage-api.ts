/** The stage's API through either ingress, signed with the client policy. */
import { onTestFinished } from 'vitest';
import { REGION } from '../../../scripts/local/deploy.ts';
import type { Api } from '../../support/api.ts';
import { createUrlApi } from '../../support/url-api.ts';
import type { Credentials } from './account.ts';
import { stageOfRun } from './stage.ts';

/** Deletes its data when the test ends. */
export function functionUrlApi(credentials: Credentials = stageOfRun().client): Api {
  const signing = { service: 'lambda', region: REGION, credentials } as const;
  const api = createUrlApi({ url: stageOfRun().functionUrl, signing });
  onTestFinished(() => api.close());
  return api;
}

/** Served by another function than the Function URL. */
export function httpApi(credentials: Credentials = stageOfRun().client): Api {
  const signing = { service: 'execute-api', region: REGION, credentials } as const;
  const api = createUrlApi({ url: stageOfRun().httpApiUrl, signing });
  onTestFinished(() => api.close());
  return api;
}
