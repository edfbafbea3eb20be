/**
 * States that earlier releases stored, and that the fixtures of whole stores lack. Each file in `records/` was written
 * by the releases that its test names. Never change one.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { parseGroup } from '../../lib/core/groups/parse-group.ts';
import { planCall } from '../../lib/core/push/plan-push.ts';
import { isProbing, nextCallMs, outageOf, probesRetries } from '../../lib/core/push/push-status.ts';
import { UPGRADE_WAIT_MS, upgradeLayout } from '../../lib/stores/aws/shared/table-layout.ts';
import { decodePushStatus } from '../../lib/stores/format/push-status.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { createApi } from '../support/api.ts';
import { runCli } from '../support/cli.ts';
import { passMs } from '../support/delayed-steps.ts';
import { BUSY, DONE, FAILED } from '../support/push/pushing.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { requireTokens } from '../support/tokens.ts';
import { basic } from '../support/users.ts';
import { loadAws, readFixture, unpackFolder } from './fixture-file.ts';

const record = (name) => readFixture(new URL(`records/${name}.json.gz`, import.meta.url));

/** The upgrade is dated back, so that the table's times stay as near as they were. */
async function openTable(stored) {
  const aws = await loadAws(stored);
  await upgradeLayout(aws.table, { nowMs: () => stored.nowMs - UPGRADE_WAIT_MS });
  const api = createApi({ store: 'aws', aws, startMs: stored.nowMs });
  onTestFinished(async () => {
    await api.close();
    expect(api.errors).toEqual([]);
  });
  return api;
}

test.for(Object.entries(record('users-files')))(
  'A12: the users file of %s keeps its passwords and scopes',
  async ([_release, text]) => {
    using folder = temporaryFolder();
    const path = join(folder.path, 'users.json');
    writeFileSync(path, text, { mode: 0o600 });
    const api = createApi();
    onTestFinished(() => api.close());
    await requireTokens(api, { users: { path, vhost: '/' } });
    const declare = (stream: string, password: string) =>
      api.call(`PUT /v1/streams/${stream}`, { headers: basic('shop', password) });

    expect(await declare('a', 'a fixture password')).toMatchObject({ status: 201 });
    expect(await declare('b', 'a fixture password')).toMatchObject({ status: 403 });
    expect(await declare('a', 'wrong')).toMatchObject({ status: 401 });
  },
);

test('DL2: the count of drops continues in a folder of 0.3.0', async () => {
  using folder = unpackFolder(record('drops-folder'));
  await using server = await startServer({ data: folder.path, onLog() {} });
  const queue = connect({ url: server.url }).queue('q');

  // The stored route leads nowhere, so the queue would keep the message that overflows.
  await queue.update({ deadLetterExchange: null });
  await queue.publish({ text: 'a' });

  expect(await queue.describe()).toMatchObject({
    dropped: 2,
  });
});

test('DL2: a table keeps the drops that 0.3.0 counted before and after one of 0.11.0', async () => {
  const api = await openTable(record('drops-table'));

  expect(await ok(api, 'GET /v1/queues/q')).toMatchObject({ dropped: 3 });
  await ok(api, 'POST /v1/queues/q/messages', { messages: [{ text: 'kept' }] });
  expect(await ok(api, 'GET /v1/queues/varve.dead.q')).toMatchObject({ depth: 1 });

  await ok(api, 'PATCH /v1/queues/q', { dead_letter_exchange: null });
  await ok(api, 'POST /v1/queues/q/messages', { messages: [{ text: 'dropped' }] });
  expect(await ok(api, 'GET /v1/queues/q')).toMatchObject({ dropped: 4 });
});

test('DL6: a dead letter that 0.7.0 forwarded and one that it left waiting keep their errors', async () => {
  const api = await openTable(record('dead-letters'));

  await ok(api, 'PATCH /v1/queues/dead', { max_length: 2 });
  await api.clock.advance(60_000);
  await api.expire();

  const { messages } = await ok(api, 'POST /v1/queues/dead/get', { max: 10 });
  expect(messages.map(({ text, headers }) => [text, headers['x-death'][0].error])).toEqual([
    ['a', 'no station for event 0'],
    ['b', 'no station for event 1'],
  ]);
});

test('CP2: a copy continues where the command of 0.5.0 stopped', async () => {
  using folder = unpackFolder(record('copies'));
  await using server = await startServer({ data: folder.path, onLog() {} });
  const client = connect({ url: server.url });
  const texts = async (stream) => await Array.fromAsync(client.read({ stream }), (m) => m.text());
  await client
    .stream('s')
    .publish([...'xcd'].map((text) => ({ text, key: text, headers: { take: text !== 'x' } })));

  for (const destination of ['whole', 'parts'])
    await runCli(['copy', 's', destination, '-H', 'take=true', '--url', server.url]);

  expect(await texts('whole')).toEqual([...'abcd']);
  const parts = await Promise.all([0, 1, 2].map((number) => texts(`parts-${number}`)));
  expect(parts.flat().sort()).toEqual([...'abcd']);
});

describe('a release of delayed messages by 0.7.0', () => {
  // The table after each write: the plan, the commit, the steps of the removal, and the end of the plan.
  const { messages, states } = record('release-steps');

  test.for([...states.keys()])(
    'L5 L10: is finished after write %i, with each message once',
    async (write) => {
      const api = await openTable(states[write]);
      const cancel = async (text) => {
        const { id } = messages.find((message) => message.text === text);
        return (await api.call(`DELETE /v1/delayed/${id}`)).status;
      };

      expect([await cancel('2501'), await cancel('9902')]).toEqual([404, 204]);
      await passMs(api, 0);
      await passMs(api, 5_000);

      const page = await ok(api, 'GET /v1/streams/s/messages?from=first&limit=1000');
      expect(page.messages.map(({ text }) => text)).toEqual(
        messages.map(({ text }) => text).filter((text) => text !== '9902'),
      );
      expect(await ok(api, 'GET /v1/delayed')).toMatchObject({ items: [] });
    },
  );
});

describe("a push target's status", () => {
  const statuses = record('push-statuses');
  const read = (name) => decodePushStatus(statuses[name].text);

  /** The status after further calls. With a hash, they are for that key of a fair target. */
  function afterCalls(name, result, { calls = 1, hash } = {}) {
    const { nowMs } = statuses[name];
    const { settings } = parseGroup(hash === undefined ? {} : { fairness: 'key' });
    const sent = [{ offset: 0, attempt: 1, hash }];
    const call = { settings, result, sent, startMs: nowMs, nowMs, jitter: 0 };
    let status = read(name);
    for (let left = calls; left > 0; left--) status = planCall(status, call).status;
    return status;
  }

  describe.for(['0.4.0', '0.11.0 and then 0.4.0'])('after %s', (releases) => {
    test.for(['refusals', 'failed connections', 'Retry-After'])(
      'PU11: keeps the outage of %s',
      (cause) => {
        const name = `${releases} saw ${cause}`;
        const { retryAtMs } = JSON.parse(statuses[name].text).outage;

        expect(outageOf(read(name)).retryAtMs).toBe(retryAtMs);
        expect(outageOf(afterCalls(name, BUSY))).toBeDefined();
      },
    );
  });

  test.for([19, 25])('PU17: one error after %i of 0.4.0 leaves only probes', (errors) => {
    expect(isProbing(afterCalls(`0.4.0 saw ${errors} errors`, FAILED))).toBe(true);
  });

  test('PU11: has probes but no outage after 0.4.0 saw an error', () => {
    const status = read('0.4.0 saw an error in an outage');

    expect([isProbing(status), outageOf(status)]).toEqual([true, undefined]);
  });

  test.for(['refusals', 'errors'])('PU11: a success ends the probes after %s', (cause) => {
    const [failing, recovered] = [`0.4.0 saw 25 ${cause}`, `0.4.0 saw a success after ${cause}`];

    expect(read(failing).streak).toBeDefined();
    expect([isProbing(afterCalls(failing, DONE)), isProbing(read(recovered))]).toEqual([
      false,
      false,
    ]);
    expect(nextCallMs(read(recovered))).toBeLessThanOrEqual(statuses[recovered].nowMs + 250);
  });

  test('PU30: an error ends the probes that 0.10.0 started for the errors of a key', () => {
    const name = '0.10.0 saw 10 errors of a probed key';

    expect(isProbing(read(name))).toBe(true);
    expect(isProbing(afterCalls(name, FAILED, { hash: 1 }))).toBe(false);
  });

  test.for(['0.10.0 resumed a target with a probed key', '0.10.0 saw a success of a probed key'])(
    'PU30: after %s, twenty errors put only the retries on probes',
    (name) => {
      const status = afterCalls(name, FAILED, { calls: 20, hash: 1 });

      expect([probesRetries(read(name)), probesRetries(status)]).toEqual([false, true]);
      expect(isProbing(status)).toBe(false);
      expect(status).not.toHaveProperty('keyStreaks');
    },
  );
});

test('FD9: after 0.11.0 has repaired a table of layout 9, its claim stays valid and a lost one does not', async () => {
  const stored = record('renumbered-restore');
  const api = await openTable(stored);
  const ack = (claim) => api.call('POST /v1/queues/jobs/ack', { body: { claim } });

  expect((await ack(stored.claims.lost)).json()).toMatchObject({ code: 'claim_lost' });
  expect((await ack(stored.claims.open)).status).toBeLessThan(300);
  expect(await ok(api, 'GET /v1/queues/jobs')).toMatchObject({ depth: 1 });
});
