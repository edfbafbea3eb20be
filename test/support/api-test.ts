/**
 * A `test` that gives each test its own API: `test('…', async ({ api }) => …)`. The API runs in process unless
 * VARVE_TEST_URL names a deployment, in which case `inProcess` tests are skipped with their reason.
 */
import process from 'node:process';
import { test as base, beforeEach, expect } from 'vitest';
import { type ApiOptions, createApi } from './api.ts';
import { IS_NODE_TRANSPORT } from './client/socket-bridge.ts';
import { frontLimit } from './lambda/front-limits.ts';
import { signingOf } from './lambda/signed-headers.ts';
import { createUrlApi } from './url-api.ts';

const NO_OPTIONS: ApiOptions = {};

/** VARVE_TEST_URL has one space-separated URL per worker, so that no two tests share a deployment. */
function urlOfWorker(): string | undefined {
  const urls = (process.env['VARVE_TEST_URL'] ?? '').split(' ').filter((url) => url !== '');
  if (urls.length === 0) return undefined;

  const worker = Number(process.env['VITEST_POOL_ID'] ?? '1');
  const url = urls[worker - 1];
  if (url === undefined) throw new Error(`VARVE_TEST_URL names no address for worker ${worker}`);
  return url;
}

const url = urlOfWorker();

/** For tests that can run against any deployment. In process, a logged error fails the test. */
export const test = base.extend('api', ({ skip, task }, { onCleanup }) => {
  if (url === undefined) {
    const local = createApi();
    onCleanup(async () => {
      await local.close();
      expect(local.errors).toEqual([]);
    });
    return local;
  }
  const limit = frontLimit(task);
  if (limit !== undefined) skip(limit.why);
  const signing = signingOf();
  const api = createUrlApi({ url, ...(signing && { signing }) });
  onCleanup(() => api.close());
  return api;
});

/** The reason why a test cannot run against a deployment. */
type Need =
  | 'its hand on the clock'
  | 'faults in the store'
  | 'a look behind the API'
  | 'options of its own'
  | 'a server of its own'
  | 'nothing between it and the API'
  | 'a front that authenticated for nobody'
  | 'thousands of requests';

/** For tests that need the manual clock, the components or custom options. */
export function inProcess(need: Need) {
  return base
    .extend('apiOptions', NO_OPTIONS)
    .extend('isHere', { auto: true }, ({ skip }) => {
      if (url !== undefined || IS_NODE_TRANSPORT) skip(`in process only: it needs ${need}`);
      return true;
    })
    .extend('api', ({ apiOptions }, { onCleanup }) => {
      const api = createApi(apiOptions);
      onCleanup(() => api.close());
      return api;
    });
}

/** For a file whose tests all create their own API. */
export function fileInProcess(need: Need): void {
  if (url !== undefined) beforeEach(({ skip }) => skip(`in process only: it needs ${need}`));
}
