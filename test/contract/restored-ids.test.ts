/** Uses a store after its backup, and two restores of that backup, and compares the identifiers that they give out. */
import { expect, test } from 'vitest';
import { reportedResult } from '../../lib/protocols/http/push/failure-report.ts';
import { encodePayload } from '../../lib/protocols/http/push/payloads.ts';
import { copyStore } from '../../lib/stores/embedded/maintenance/copy-store.ts';
import { createApi, START_MS } from '../support/api.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { GROUP, HOOK, pushing, QUEUE, STREAM } from '../support/push/pushing.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { copyByHand, folders, tables } from '../support/restored-stores.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const publish = (api, path, text) => ok(api, `POST ${path}/messages`, { messages: [{ text }] });

async function use(options) {
  const { api, calls, pass } = pushing(options);
  for (const text of ['new', 'newer']) await publish(api, STREAM, text.repeat(1_024));
  await ok(api, `PUT ${GROUP}/push`, HOOK);
  await expect
    .poll(() => pass(100).then(() => calls.flatMap(({ offsets }) => offsets)), { timeout: 30_000 })
    .toHaveLength(3);
  const ids = calls.flatMap((call) =>
    JSON.parse(Buffer.from(encodePayload(call, {}).body)).messages.map(({ id }) => id),
  );
  const report = JSON.stringify({ batchItemFailures: [{ itemIdentifier: ids.at(-1) }] });
  expect(reportedResult(report, calls.at(-1)).failures).toMatchObject([{ offset: 2 }]);
  await publish(api, QUEUE, 'job');
  const { claim } = await ok(api, `POST ${QUEUE}/receive`, { member: 'w' });
  const { restores } = await ok(api, `GET ${STREAM}`);
  const page = await api.call(`GET ${STREAM}/messages?from=1&limit=1`);
  return { api, keptId: ids[0], newId: ids[1], claim, restores, etag: page.headers.get('etag') };
}

test.each([
  ['a table', () => tables()],
  ['a backup', (root) => folders(root, copyStore)],
  ['a folder that was copied by hand', (root) => folders(root, copyByHand)],
])('FD9: after a restore of %s, no id or claim names two messages', async (_, create) => {
  using root = temporaryFolder();
  const store = create(root.path);
  const before = createApi(await store.open(createManualClock(START_MS)));
  await ok(before, `PUT ${STREAM}`, { segment_max_bytes: 1_024 });
  for (const path of [GROUP, QUEUE]) await ok(before, `PUT ${path}`, {});
  await publish(before, STREAM, 'kept');
  await before.close();

  const first = await use(await store.restore(createManualClock(START_MS + 1)));
  const second = await use(await store.restore(createManualClock(START_MS + 2)));
  const lost = await use(await store.open(createManualClock(START_MS)));

  const distinct = (field) => new Set([lost, first, second].map((one) => one[field])).size;
  expect(['keptId', 'newId', 'claim', 'etag'].map(distinct)).toEqual([1, 3, 3, 3]);
  expect(lost.newId).toMatch(/^[0-9a-f]{32}-1-1$/);
  expect([lost.restores, first.restores]).toEqual([undefined, [{ at: START_MS + 1, next: 1 }]]);
  for (const { claim } of [lost, first])
    for (const action of ['ack', 'nack', 'release', 'extend']) {
      const answer = await second.api.call(`POST ${QUEUE}/${action}`, { body: { claim } });
      expect(answer.json(), action).toMatchObject({ code: 'claim_lost' });
    }
  for (const action of ['extend', 'ack'])
    await ok(second.api, `POST ${QUEUE}/${action}`, { claim: second.claim });
});
