/** The group of the manual's projection on a real server, with three deposits of one key that sum to 123. */
import { expect, onTestFinished } from 'vitest';
import { type Client, connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { endpoint, SECRET } from './calls.ts';

/** Returns the JSON text of the response to an SQS event. Rejects like a function that throws. */
type SqsHandler = (event: string) => Promise<string>;

export async function projectionServer(): Promise<{ url: string; varve: Client }> {
  const { url, close } = await startServer();
  onTestFinished(close);
  return { url, varve: connect({ url }) };
}

/** Resolves when the group `accounts/balances` has finished every deposit. */
export async function pushDeposits(varve: Client, handler: SqsHandler): Promise<void> {
  const { url } = await endpoint((response, { body }) =>
    handler(body.toString()).then(
      (result) => response.end(result),
      () => response.writeHead(500).end(),
    ),
  );
  const stream = varve.stream('accounts');
  const deposits = [100, 20, 3].map((cents) => ({ key: 'ada', json: { cents } }));
  await stream.publish(deposits, { create: true });
  const group = stream.group('balances');
  await group.declare({
    ordering: 'key',
    onFailure: 'hold',
    maxAttempts: 20,
    backoff: { base: '10ms' },
  });
  await group.push.set({ url, format: 'sqs', batchSize: 10, secrets: [SECRET] });
  await expect
    .poll(() => group.info(), { timeout: 30_000 })
    .toMatchObject({ committed: 3, ready: 0, inflight: 0, deferred: 0, dead: 0 });
}
