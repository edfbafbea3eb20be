/** The client library's publisher, follower and worker survive kills and restarts of a real server. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import type { Message } from '../../../lib/client/shared/message.ts';
import { bodies, offsets } from '../../support/client/client-api.ts';
import { endWithTest, groupOf } from '../../support/client/client-group-steps.ts';
import { range } from '../../support/read/read-steps.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const TOTAL = 3_000;
const KILLS = 3;

test('P2 D12 O13: no message is lost, duplicated or reordered across server kills', async () => {
  using folder = temporaryFolder();
  let server = await startServerProcess({ data: folder.path });
  onTestFinished(() => server.end());
  const client = connect({ url: server.url, retry: { attempts: 500, firstMs: 5, maxMs: 50 } });
  const publisher = client.publisher({ stream: 's', name: 'p', create: true, maxBatch: 50 });
  await publisher.publish({ json: 0 });
  const seen: Message[] = [];
  const following = (async () => {
    for await (const message of client.follow({ stream: 's' })) {
      seen.push(message);
      if (seen.length === TOTAL) return;
    }
  })();

  const published = range(1, TOTAL).map((json) => publisher.publish({ json }));
  for (const kill of range(1, KILLS + 1)) {
    await published[kill * 500];
    await server.end('SIGKILL');
    server = await startServerProcess({ data: folder.path, port: server.port });
  }
  const outcomes = await Promise.all(published);
  await following;
  await publisher.close();

  expect(outcomes.map(({ offset }) => offset)).toEqual(range(1, TOTAL));
  expect(offsets(seen)).toEqual(range(0, TOTAL));
  expect(bodies(seen)).toEqual(range(0, TOTAL).map(String));
});

test('D8 D12: a new publisher with the same name continues after the stored id', async () => {
  using folder = temporaryFolder();
  const first = await startServerProcess({ data: folder.path });
  const options = { stream: 's', name: 'p', create: true };
  await connect({ url: first.url }).publisher(options).publish({ text: 'a' });
  await first.end('SIGKILL');
  const second = await startServerProcess({ data: folder.path });
  const outcome = await connect({ url: second.url }).publisher(options).publish({ text: 'b' });
  await second.end();

  expect(outcome).toMatchObject({ outcome: 'stored', offset: 1, publishingId: 1 });
});

test('S2 S4: a worker skips no message across server kills', async () => {
  using folder = temporaryFolder();
  let server = await startServerProcess({ data: folder.path });
  onTestFinished(() => server.end());
  const client = connect({
    url: server.url,
    retry: { attempts: 500, firstMs: 1, maxMs: 20 },
    onRetry() {},
  });
  const publisher = client.publisher({ stream: 's', create: true });
  await Promise.all(range(0, 600).map((json) => publisher.publish({ json })));
  const group = groupOf(client);
  await group.declare({ lease: '1s' });
  const restart = async () => {
    await server.end('SIGKILL');
    server = await startServerProcess({ data: folder.path, port: server.port });
  };
  const ending = endWithTest();
  const seen = new Set<number>();
  let restarting = Promise.resolve();
  const handler = ({ offset }) => {
    seen.add(offset);
    if (seen.size % 150 === 0) restarting = restarting.then(restart);
    if (seen.size === 600) ending.abort();
  };
  await group.work(handler, { max: 20, signal: ending.signal });
  await restarting;

  expect([...seen].toSorted((a, b) => a - b)).toEqual(range(0, 600));
  expect(await group.describe()).toMatchObject({ lag: { messages: 0 }, inflight: 0, dead: 0 });
});
