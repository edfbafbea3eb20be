/** What `varve status` says when slow calls hold up other keys. */

import { expect, test } from 'vitest';
import { runCli } from '../support/cli.ts';
import { projectionServer } from '../support/push/projection.ts';
import { pushSlowKey } from '../support/push/slow-tenant.ts';

test('PU34: status names the keys as text and the settings, and stays healthy', async () => {
  const { url, varve } = await projectionServer();
  await pushSlowKey(varve, 'acme\u001b[2J\u009b');

  const { code, out } = await runCli(`status --check --url ${url}`);
  const { work } = JSON.parse((await runCli(`status --json --url ${url}`)).out);

  expect(code).toBe(0);
  expect(out).toMatch(
    /hooks has slow calls.*"acme\\u001b.*max_in_flight_per_key to 4.*batch_size of 1.*concurrency of 100/,
  );
  for (const control of ['\u001b', '\u009b']) expect(out).not.toContain(control);
  expect(work).toMatchObject([{ state: 'healthy', problems: ['slow calls hold up other keys'] }]);
});
