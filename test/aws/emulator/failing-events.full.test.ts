/** Real events, a tenth of which fail. The takeover from a killed runner takes a minute, so only the full run has these. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import process from 'node:process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { decodeTail } from '../../../lib/stores/aws/streams/tail-item.ts';
import { createAwsStore } from '../../support/aws/aws-store.ts';
import { startFunctionUrl } from '../../support/lambda/lambda-runtime.ts';
import { endpoint, SECRET, sendJson } from '../../support/push/calls.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { deploy, loadEvents } from './built-stage.ts';

const EVENTS = 400;
const PATIENCE = { timeout: 200_000, interval: 500 };
const INVOKE = `const [, file, event] = process.argv;
  const context = { awsRequestId: 'test', getRemainingTimeInMillis: () => 900_000 };
  require(file).handler(JSON.parse(event), context).then(() => process.exit());`;

/** The failures come in pairs, so that one call has two different errors. */
const errorOf = (offset: number) =>
  [3, 4].includes(offset % 20) ? `no station for event ${offset}` : '';

async function declareQueues({ varve }) {
  await varve.queue('dead').declare();
  await varve.queue('quakes').declare({ deadLetterQueue: 'dead' });
  return (await loadEvents()).slice(0, EVENTS);
}

/** `handled` has the texts by offset. */
async function expectEachEndedOnce({ varve, url }, events, handled: Map<number, string>) {
  const all = events.map(({ text }, offset) => [offset, text]);
  const response = await fetch(`${url}/v1/queues/dead/get`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ max: EVENTS }),
  });
  const { messages } = await response.json();
  const letters = messages.map(({ headers, text }) => [headers['x-death'][0].error, text]);
  const failed = all.map(([offset, text]) => [errorOf(offset), text]).filter(([error]) => error);
  expect(letters.sort()).toEqual(failed.sort());
  expect(handled).toEqual(new Map(all.filter(([offset]) => !errorOf(offset))));
  await expect
    .poll(() => varve.queue('quakes').describe(), PATIENCE)
    .toMatchObject({ ready: 0, unacknowledged: 0, dead_lettering: 0, dropped: 0 });
}

test('PU25 DL6: the built push is killed, and each event is handled or dead-lettered once with its error', {
  timeout: 400_000,
}, async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  vi.stubEnv('VARVE_PUSH_ALLOW', '127.0.0.1');
  await deploy(store, folder.path);
  const front = await startFunctionUrl(
    createRequire(import.meta.url)(join(folder.path, 'api.cjs')).handler,
  );
  onTestFinished(() => front.close());
  const api = { url: front.url, varve: connect({ url: front.url }) };
  const events = await declareQueues(api);
  const handled = new Map<number, string>();
  const { url } = await endpoint((response, { body }) => {
    const { messages } = JSON.parse(body);
    const failed = messages.filter(({ offset }) => errorOf(offset));
    for (const { offset, text } of messages) if (!errorOf(offset)) handled.set(offset, text);
    const batchItemFailures = failed.map(({ id, offset, attempt }) => ({
      itemIdentifier: id,
      reason: errorOf(offset),
      // Half of them get a retry first.
      terminal: offset % 40 < 20 || attempt > 1,
    }));
    sendJson(response, { batchItemFailures });
  });
  const queue = api.varve.queue('quakes');
  await queue.publish(events);
  await queue.push.set({ url, format: 'batch', secrets: [SECRET], timeout: '10s', concurrency: 4 });
  const { streamId } = decodeTail(await store.connect().table.get(tailKey('quakes')));
  const invoke = () => {
    const given = [join(folder.path, 'push.cjs'), JSON.stringify({ stream_id: streamId })];
    const child = spawn(process.execPath, ['-e', INVOKE, ...given], { stdio: 'ignore' });
    onTestFinished(() => void child.kill('SIGKILL'));
    return child;
  };
  const countDead = async () => (await api.varve.queue('dead').describe()).ready;

  const killed = invoke();
  await vi.waitUntil(() => handled.size > EVENTS / 3, { ...PATIENCE, interval: 5 });
  killed.kill('SIGKILL');
  await once(killed, 'exit');
  expect(handled.size).toBeLessThan(0.9 * EVENTS);

  // As `deliver` does, until the lease of the killed runner has ended and the retries are due.
  await vi.waitUntil(
    async () => {
      await once(invoke(), 'exit');
      // A description of the source would forward its dead letters itself.
      return handled.size + (await countDead()) >= EVENTS;
    },
    { ...PATIENCE, interval: 5_000 },
  );
  await expectEachEndedOnce(api, events, handled);
});
