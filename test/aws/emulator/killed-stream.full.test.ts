import { expect, onTestFinished, test } from 'vitest';
import { readAll, startBalanced } from '../../e2e/stream/balanced.ts';
import { runJava } from '../../e2e/stream/java-client.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';

const MESSAGES = 300_000;

test('RS8 RS13: Java moves a super stream through two servers and a SIGKILL, stored once and in order', async () => {
  const store = await createAwsStore();
  onTestFinished(() => store.drop());
  const flags = ['--store=aws', `--bucket=${store.bucket}`, `--table=${store.table}`];
  const options = { data: '', flags, environment: EMULATOR_ENVIRONMENT };
  const { port, servers, kill } = await startBalanced([options, options]);
  const [victim, survivor] = servers;
  let connectionsLost = 0;
  const [, result] = await runJava(['kill', port, MESSAGES], async (output) => {
    if (!output.includes('running')) return;
    const metrics = await (await fetch(`${victim.url}/metrics`)).text();
    connectionsLost = Number(/^varve_stream_connections (\d+)/m.exec(metrics)[1]);
    await kill();
  });
  expect(connectionsLost).toBeGreaterThan(0);
  expect(JSON.parse(result)).toMatchObject({ received: MESSAGES, skips: 0, members: 2 });

  const partitions = [];
  for (const name of ['x-0', 'x-1', 'x-2'])
    partitions.push((await readAll(survivor, name)).map(({ json }) => json));
  const misplaced = partitions.flatMap((all) => all.filter((one, at) => one <= all[at - 1]));
  expect(misplaced).toEqual([]);
  expect([partitions.flat().length, new Set(partitions.flat()).size]).toEqual([MESSAGES, MESSAGES]);
}, 600_000);
