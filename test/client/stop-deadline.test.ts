/** A stopping loop ends soon after its last handler, also when the service is silent. */
import { once } from 'node:events';
import { expect } from 'vitest';
import {
  SILENT_DEADLINE_MS,
  STOP_DEADLINE_MS,
  StopDeadline,
} from '../../lib/client/shared/stop-deadline.ts';
import { clientOf, interceptedFetch, offsets } from '../support/client/client-api.ts';
import { endWithTest, groupOf, QUIET } from '../support/client/client-group-steps.ts';
import { createManualTimer } from '../support/client/client-timers.ts';
import { seek, shown } from '../support/groups/group-steps.ts';
import { groupTest } from '../support/groups/group-test.ts';
import { settle } from '../support/manual-clock.ts';
import { createStream } from '../support/publish/publish-steps.ts';
import { publishEach } from '../support/read/read-steps.ts';

const test = groupTest('embedded');

const OUTAGES = {
  silent: () => new Promise(() => {}),
  refusing: () => Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })),
};

async function start(api, count) {
  await createStream(api);
  if (count > 0) await publishEach(api, count);
  const rig = { outage: undefined, warnings: [], stop: endWithTest() };
  const timer = { ...createManualTimer(), now: () => 0 };
  const client = clientOf(api, {
    timer,
    fetch: interceptedFetch(api, () => rig.outage?.()),
    onWarning: (message) => rig.warnings.push(message),
  });
  const group = groupOf(client);
  await group.declare(QUIET);
  const expire = async () => {
    await settle();
    timer.fire(STOP_DEADLINE_MS);
  };
  return Object.assign(rig, { timer, client, group, expire, signal: rig.stop.signal });
}

test.for(Object.keys(OUTAGES))(
  'LR13: an idle worker stops beside a %s service',
  async (kind, { api }) => {
    const rig = await start(api, 0);
    const working = rig.group.work(() => {}, { signal: rig.signal });
    await settle();

    rig.outage = OUTAGES[kind];
    rig.stop.abort();
    await rig.expire();

    await working;
    expect(rig.warnings).toEqual([expect.stringContaining('stopped without a response')]);
    expect(rig.timer.waiting()).toEqual([]);
  },
);

test.for([
  ['silent', 'succeeds'],
  ['silent', 'throws'],
  ['refusing', 'succeeds'],
  ['refusing', 'throws'],
])('LR13: a %s service, and a last handler that %s', async ([kind, outcome], { api }) => {
  const rig = await start(api, 2);
  const gate = Promise.withResolvers();
  const lost = [];
  const working = rig.group.work(() => gate.promise, {
    signal: rig.signal,
    max: 2,
    onFailure() {},
    onLost: (messages) => lost.push(...offsets(messages)),
  });
  await settle();
  rig.outage = OUTAGES[kind];
  rig.stop.abort();
  await settle();
  expect(rig.timer.waiting()).not.toContain(STOP_DEADLINE_MS);

  if (outcome === 'succeeds') gate.resolve();
  else gate.reject(new Error('failed'));
  await rig.expire();

  await working;
  expect(lost).toEqual([0, 1]);
  expect(rig.timer.waiting()).toEqual([]);
});

test('LR13: stopAfter has the same deadline, and the default report names the stop', async ({
  api,
}) => {
  const rig = await start(api, 1);
  const working = rig.group.work(() => (rig.outage = OUTAGES.silent), { stopAfter: '50s' });
  await settle();

  rig.timer.fire(50_000);
  await rig.expire();

  await working;
  expect(rig.warnings[0]).toMatch(/from offset 0 .* stopped before it could settle/);
});

test('LR13: a service that answers leaves no timer and no warning', async ({ api }) => {
  const rig = await start(api, 1);

  await rig.group.work(() => rig.stop.abort(), { signal: rig.signal });
  await rig.group.claims().return();

  expect([rig.timer.waiting(), rig.warnings]).toEqual([[], []]);
  expect(await shown(api)).toMatchObject({ committed: 1, members: [] });
});

test('LR13: claims() bounds an ack in the loop, and then its last requests', async ({ api }) => {
  const rig = await start(api, 1);
  const acks = [];
  const looping = (async () => {
    for await (const claim of rig.group.claims({ signal: rig.signal })) {
      rig.outage = OUTAGES.silent;
      rig.stop.abort();
      acks.push(await claim.ack());
    }
  })();

  await rig.expire();
  await settle();
  expect(rig.timer.waiting()).not.toContain(STOP_DEADLINE_MS);
  rig.timer.fire(SILENT_DEADLINE_MS);

  await looping;
  expect(acks).toEqual([false]);
  expect(rig.warnings[0]).toContain('may be delivered again');
});

test('LR13: a member still leaves if the service returns after an expired ack', async ({ api }) => {
  const rig = await start(api, 1);
  const acks = [];
  const looping = (async () => {
    for await (const claim of rig.group.claims({ signal: rig.signal })) {
      rig.outage = OUTAGES.silent;
      rig.stop.abort();
      acks.push(await claim.ack());
      rig.outage = undefined;
    }
  })();
  await rig.expire();
  await looping;
  expect(acks).toEqual([false]);
  expect(await shown(api)).toMatchObject({ members: [] });
});

test('LR13: the body of a claims() loop may take any time after the stop', async ({ api }) => {
  const rig = await start(api, 2);

  for await (const claim of rig.group.claims({ signal: rig.signal })) {
    rig.stop.abort();
    await claim.ack(claim.messages.slice(0, 1));
    expect(rig.timer.waiting()).not.toContain(STOP_DEADLINE_MS);
  }

  expect(await shown(api)).toMatchObject({ committed: 2 });
});

test('LR13: a response after an expiry restores the full deadline', async () => {
  const timer = { ...createManualTimer(), now: () => 0 };
  const deadline = new StopDeadline(timer, AbortSignal.abort());
  const { signal } = new AbortController();
  const expired = deadline.limit(signal, (limited) =>
    once(limited, 'abort').then(() => limited.throwIfAborted()),
  );
  timer.fire(STOP_DEADLINE_MS);
  await expect(expired).rejects.toThrow('no response');

  deadline.resume();
  expect(timer.waiting()).toEqual([SILENT_DEADLINE_MS]);
  await deadline.limit(signal, async () => {});
  expect(timer.waiting()).toEqual([STOP_DEADLINE_MS]);
});

test('LR13: consume() gives up its last commit', async ({ api }) => {
  const rig = await start(api, 1);
  const looping = (async () => {
    for await (const page of rig.client.consume({ stream: 's', name: 'c', signal: rig.signal })) {
      Array.from(page.messages);
      rig.outage = OUTAGES.silent;
      rig.stop.abort();
    }
  })();

  await rig.expire();

  await looping;
  expect(rig.warnings).toEqual([expect.stringContaining('could not commit offset 1')]);
  expect(rig.timer.waiting()).toEqual([]);
});

test.for([
  [0, 'a seek'],
  [3_600_000, 'raise the lease option'],
])('a claim that is lost after %i ms gets a warning with "%s"', async ([ms, cause], { api }) => {
  const rig = await start(api, 1);
  const handler = async () => {
    await seek(api, 1);
    rig.timer.now = () => ms;
    rig.stop.abort();
  };
  await rig.group.work(handler, { signal: rig.signal });
  expect(rig.warnings).toEqual([expect.stringContaining(cause)]);
});
