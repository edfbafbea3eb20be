/** A group's failures, claims and members survive a server kill. */
import { expect, test } from 'vitest';
import type { Api } from '../../support/api.ts';
import {
  ack,
  attemptsIn,
  declareGroup,
  deliveries,
  nack,
  offsetsIn,
  receive,
  shown,
  statuses,
} from '../../support/groups/group-steps.ts';
import { createStream } from '../../support/publish/publish-steps.ts';
import { publishEach, range } from '../../support/read/read-steps.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { createUrlApi } from '../../support/url-api.ts';

/** Runs `work` against a server on the folder, then kills the server. */
async function serving(path: string, work: (api: Api) => Promise<void>): Promise<void> {
  const server = await startServerProcess({ data: path });
  try {
    await work({ ...createUrlApi({ url: server.url }), close: async () => {} });
  } finally {
    await server.end('SIGKILL');
  }
}

test('S8 S9: attempts accumulate across a restart', async () => {
  using folder = temporaryFolder();
  await serving(folder.path, async (api) => {
    await createStream(api);
    await publishEach(api, 3);
    await declareGroup(api, { backoff: { base: 0 } });
    const first = await receive(api, { member: 'm1' });
    await nack(api, first, { offsets: [0], reason: 'one' });
    await ack(api, first, { offsets: [1] });
    await nack(api, await receive(api, { member: 'm1' }), { reason: 'two' });
  });
  await serving(folder.path, async (api) => {
    expect(await statuses(api)).toEqual({ 0: 'ready', 2: 'inflight' });
    expect(await shown(api)).toMatchObject({
      committed: 2,
      claimed: 3,
      members: [{ member: 'm1', inflight: 1 }],
    });
    for (const attempt of [3, 4]) {
      const again = await receive(api, { member: 'm2' });
      expect(attemptsIn(again)).toEqual({ 0: attempt });
      await nack(api, again);
    }
    const [dead] = await deliveries(api, '?status=dead');
    expect(dead).toMatchObject({ offset: 0, attempt: 4, reason: 'delivery_limit' });
    expect(dead?.history.map(({ reason }) => reason)).toEqual([
      'one',
      'two',
      'rejected',
      'delivery_limit',
    ]);
  });
});

test('S3 S6: a claim can be settled after a restart, and failed deliveries are still listed', async () => {
  using folder = temporaryFolder();
  let claim = '';
  await serving(folder.path, async (api) => {
    await createStream(api);
    await publishEach(api, 300);
    await declareGroup(api, { backoff: { base: '1h' } });
    const received = await receive(api, { max: 300, request_id: 'r' });
    claim = received.claim ?? '';
    await nack(api, received, { offsets: range(100, 200).filter((at) => at !== 151) });
  });
  await serving(folder.path, async (api) => {
    const again = await receive(api, { max: 300, request_id: 'r' });
    expect([again.claim, offsetsIn(again)]).toEqual([
      claim,
      [...range(0, 100), 151, ...range(200, 300)],
    ]);
    expect(await ack(api, again)).toMatchObject({ settled: 201, committed: 300 });
    expect(await ack(api, again)).toMatchObject({ already_settled: true });
    const left = await deliveries(api, '?limit=1000');
    expect(left.map(({ offset }) => offset)).toEqual(range(100, 200).filter((at) => at !== 151));
  });
});
