/** Fair delivery through the commands and the client. */
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../../lib/cli/start-server.ts';
import { connect } from '../../lib/client/connect.ts';
import { runCli } from '../support/cli.ts';

test('K1 K8 K9: the commands set fairness, and status names the busiest keys as text', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const client = connect({ url });
  const cli = (line) => runCli(line, { env: { VARVE_URL: url } });
  await cli('queues create jobs --max-in-flight-per-key 2');
  await cli('streams create orders');
  await cli('groups create orders billing --fairness key --max-in-flight-per-key 1');
  const group = client.stream('orders').group('billing');
  const flood = Array.from({ length: 30 }, () => ({ key: 'big\u009b2J', text: 'a' }));
  await client.queue('jobs').publish([...flood, { text: 'a' }]);
  await client.queue('jobs').receive({ max: 10 });
  const keys = Array.from({ length: 600 }, (_, at) => ({ key: `k${at >> 1}`, text: 'a' }));
  await client.stream('orders').publish(keys);
  await group.receive({ max: 130 });

  const { code, out } = await cli('status --check');

  expect(out).toMatch(/^jobs +"big\\u009b2J" +28 +2$/m);
  expect(out).toMatch(/^jobs +\(no key\) +0 +1$/m);
  expect(out).toMatch(/^orders\/billing +"k\d+" /m);
  expect((await group.describe()).top_keys).toEqual((await group.info()).top_keys);
  expect(out).toMatch(/^orders.billing +group +waiting .* more keys wait than can take turns/m);
  expect(code).toBe(0);
});
