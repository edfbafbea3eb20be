/** What the client and the commands say about a cache that forgets early. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

test('M13: the client warns once, and status names the stream and the queue', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const warnings = [];
  const client = connect({ url, onWarning: (text) => warnings.push(text) });
  await client.stream('quiet').declare();
  for (const destination of [client.stream('orders'), client.queue('jobs')]) {
    await destination.declare({ deduplication: { header: 'order', cacheSize: 2 } });
    for (const order of [1, 2, 3, 4]) await destination.publish({ text: 'a', headers: { order } });
    await destination.declare(await destination.describe());
  }
  const { code, out } = await runCli('status --check', { env: { VARVE_URL: url } });

  expect(warnings).toEqual([expect.stringContaining('before 2 newer ones evicted it')]);
  expect(code).toBe(0);
  expect(out).toMatch(/^orders +stream +waiting .* forgets duplicates early$/m);
  expect(out).toMatch(/^jobs +queue +waiting .* forgets duplicates early/m);
  expect(out).toMatch(
    /^orders forgets .*raise deduplication.cache_size, or send an idempotency_key/m,
  );
  expect(out).not.toContain('quiet');
});
