/** Retries that are parked under their key. */

import { describe, expect, test, vi } from 'vitest';
import { linesToRefill, rowsPerWrite } from '../../../lib/core/fairness/line-rows.ts';
import { RETRY_PAGE, setAsideKeysMax } from '../../../lib/core/fairness/plan-key-retries.ts';
import { NOTES_MAX, RETRY_KEYS_MAX } from '../../../lib/core/fairness/retry-keys.ts';
import { retriesMaxOf, standingsOf } from '../../../lib/core/fairness/standings.ts';
import { fitsOneWrite } from '../../../lib/core/groups/group-change.ts';
import { PARKED_PAGE } from '../../../lib/core/groups/parked-page.ts';
import { queueReference, readGroup, readView } from '../../../lib/services/groups/load-group.ts';
import { IS_FULL } from '../../support/full-run.ts';
import {
  cycle,
  distinct,
  FAIR,
  keysIn,
  offsetsIn,
  withTenants,
} from '../../support/groups/tenant-steps.ts';
import { elapse, ok, withBackOff } from '../../support/queues/queue-steps.ts';

const RETRIED = { max_attempts: 3, backoff: { base: '1m', factor: 1 } };
const HOUR_MS = 3_600_000;

/** Each message has failed once, in a nack of its own. */
async function withFailed(source, keys, { settings = FAIR } = {}) {
  const tenants = await withTenants(source, { ...RETRIED, ...settings });
  const { api, publish, receive, post } = tenants;
  async function failAll() {
    for (let got = await receive(100); got.claim; got = await receive(100))
      for (const { offset } of got.messages)
        await post('nack', { claim: got.claim, offsets: [offset], reason: `e${offset}` });
  }
  /** The attempt of each message that is left, by offset. */
  async function attempts() {
    const all = [];
    for (let got = await tenants.finish(100); got.claim; got = await tenants.finish(100))
      all.push(...got.messages);
    return all.sort((a, b) => a.offset - b.offset).map(({ attempt = 1 }) => attempt);
  }
  const reference =
    source.kind === 'queue' ? queueReference('jobs') : { stream: 'jobs', group: 'g' };
  const state = async () => (await readGroup(api.components, reference)).state;
  await publish(keys);
  await failAll();
  return { ...tenants, failAll, attempts, state };
}

/** The most notes that the root has after any later write. */
function watchNotes({ api, state }) {
  const { groups } = api.components;
  const { change } = groups;
  const seen = { notes: 0, writes: 0 };
  groups.change = async (...given) => {
    const outcome = await change(...given);
    seen.notes = Math.max(seen.notes, (await state()).retryNotes?.size ?? 0);
    seen.writes++;
    return outcome;
  };
  return seen;
}

const SOURCES = [
  { store: 'embedded', kind: 'queue' },
  { store: 'aws', kind: 'group' },
  ...(IS_FULL
    ? [
        { store: 'embedded', kind: 'group' },
        { store: 'aws', kind: 'queue' },
      ]
    : []),
];
const FAST_RATE = { messages: 1_000, burst: 1_000 };
/** Their rows take more writes than the root has notes. */
const MANY = 800;
const TWO = [...cycle('a', 70), ...'bbb'];

describe.for(SOURCES)('a $kind on the $store store', (source) => {
  test('K16: the retries of two keys take turns, and keep their attempts', async () => {
    const { api, turns, attempts, receive } = await withFailed(source, TWO);
    expect(keysIn(await receive())).toBe('');
    await elapse(api, 60_000);
    expect((await turns(6)).replaceAll('a', '')).toBe('bbb');
    expect(await attempts()).toEqual(cycle([2], 67));
  });

  test.for([
    { settings: { max_in_flight_per_key: 4 }, retries: 36 },
    { settings: { max_in_flight_per_key: 4, rate_per_key: FAST_RATE }, retries: 300 },
  ])(
    'K16: beside $retries due retries of a key at its limit, another key gets its retry',
    async ({ settings, retries }) => {
      const { api, change, publish, receive, post, describe } = await withFailed(
        source,
        cycle('a', retries),
      );
      await change(settings);
      await elapse(api, 60_000);
      for (let held = 0; held < 4; held++) expect(keysIn(await receive())).toBe('a');
      await publish('b');
      await post('nack', { claim: (await receive()).claim, delay: '2s' });
      await elapse(api, 1_999);
      expect(keysIn(await receive(10))).toBe('');
      await elapse(api, 1);

      expect(keysIn(await receive(10))).toBe('b');
      expect(await describe()).not.toHaveProperty('waiting_keys_full');
    },
  );

  test('K16: a paused key delays no other retry, and its own wait without a write', async () => {
    const failed = await withFailed(source, [...cycle('a', 300), 'b'], {
      settings: { rate_per_key: FAST_RATE },
    });
    const { api, publish, receive, post, turns, state, attempts } = failed;
    await publish('a');
    await post('nack', { claim: (await receive()).claim, delay: '1h', pause_key: true });
    await elapse(api, 60_000);
    expect(await turns(2)).toBe('b');
    const { rowsVersion } = await state();
    await elapse(api, HOUR_MS / 2);

    expect([await turns(2), (await state()).rowsVersion]).toEqual(['', rowsVersion]);
    await elapse(api, HOUR_MS);
    expect((await attempts()).filter((attempt) => attempt === 2)).toHaveLength(300);
  });

  test('K16 K17: keys that cannot run keep a bounded number of rows open', async () => {
    const settings = { rate_per_key: { messages: 1, per: '1D' } };
    const { api, publish, failAll, state, attempts } = await withFailed(source, [], { settings });
    const keys = distinct(8 * RETRY_KEYS_MAX);
    while (keys.length > 0) {
      await publish(keys.splice(0, RETRY_KEYS_MAX));
      await failAll();
      await elapse(api, 60_000);
      await failAll();
    }

    // Each has one row, and the shared line unparks a page while it is below its limit.
    const sharedMax = retriesMaxOf({ settings: { ratePerKey: {} } }) / 2 + PARKED_PAGE;
    expect((await state()).totals.openRows).toBeLessThanOrEqual(setAsideKeysMax() + sharedMax);
    await elapse(api, 24 * HOUR_MS);
    expect(await attempts()).toEqual(cycle([2], 8 * RETRY_KEYS_MAX));
  });

  test('K19: nacks and a retry leave few notes', async () => {
    const failed = await withFailed(source, []);
    const seen = watchNotes(failed);
    await failed.publish(cycle('ab', MANY));
    await failed.failAll();
    expect(seen.notes).toBe(NOTES_MAX);
    let cursor: string | undefined;
    do ({ cursor } = await withBackOff(failed.api, failed.post('retry', { cursor })));
    while (cursor);

    expect(seen.notes).toBe(NOTES_MAX);
    expect(await failed.attempts()).toEqual(cycle([2], MANY));
  });

  test('K19 CL4: after a step back of the clock, they keep their waits and leave few notes', async () => {
    const failed = await withFailed(source, cycle('ab', MANY));
    const { api, receive, attempts } = failed;
    const seen = watchNotes(failed);
    api.clock.set(api.clock.nowMs() - 10 * HOUR_MS);
    expect(keysIn(await receive())).toBe('');

    expect(seen.writes).toBeGreaterThan(NOTES_MAX);
    expect(seen.notes).toBeLessThanOrEqual(NOTES_MAX);
    await elapse(api, 60_000);
    expect(await attempts()).toEqual(cycle([2], MANY));
  });

  test('K9 K19: the description and the errors count the waiting retries', async () => {
    const { api, path, describe } = await withFailed(source, TWO);
    expect((await describe()).top_keys).toMatchObject([
      { key: 'a', retrying: 70 },
      { key: 'b', retrying: 3 },
    ]);
    const { items } = await ok(api, `GET ${path}/errors?waiting=true`);
    expect(items.reduce((sum, { count }) => sum + count, 0)).toBe(73);
  });

  test('K16 S29: a retry ends their backoff', async () => {
    const { api, post, attempts } = await withFailed(source, TWO);
    expect(await withBackOff(api, post('retry'))).toMatchObject({ retried: 73 });
    expect(await attempts()).toEqual(cycle([2], 73));
  });

  test('K16 S8: they become dead letters with their last error', async () => {
    const { api, change, failAll } = await withFailed(source, TWO);
    await ok(api, 'PUT /v1/queues/dead');
    expect((await change({ dead_letter_queue: 'dead' })).status).toBe(200);
    for (let round = 0; round < 3; round++) {
      await elapse(api, 60_000);
      await failAll();
    }
    const { messages } = await ok(api, 'POST /v1/queues/dead/get', { max: 100 });
    expect(messages).toHaveLength(73);
    expect(JSON.stringify(messages)).toContain('e72');
  });

  test.for([{}, { ordering: 'key' }])('K18: they outlast the turns, with %o', async (more) => {
    const { api, change, attempts, receive } = await withFailed(source, TWO);
    const settings = { fairness: 'none', ...(source.kind === 'group' && more) };
    expect((await change(settings)).status).toBe(200);
    await elapse(api, 1_000);
    expect(keysIn(await receive())).toBe('');
    await elapse(api, 60_000);
    expect(await attempts()).toEqual(cycle([2], 73));
  });

  test('K17: the retries in the shared line make way once their key cannot run', async () => {
    const { api, change, receive } = await withFailed(source, [...cycle('a', 400), 'b'], {
      settings: {},
    });
    await change({ max_in_flight_per_key: 1 });
    await elapse(api, 60_000);
    const served = [await receive(), await receive(), await receive(), await receive()];
    expect([...served.map(keysIn).join('')].sort()).toEqual(['a', 'b']);
  });

  test('K17: the retries of further keys wait in the shared index', async () => {
    const { api, attempts } = await withFailed(source, distinct(300));
    await elapse(api, 60_000);
    expect(await attempts()).toEqual(cycle([2], 300));
  });
});

describe.for(['embedded', 'aws'])('on the %s store', (store) => {
  const [queue, group] = ['queue', 'group'].map((kind) => ({ store, kind }));

  test('K17: more keys than lines that fail without a backoff leave a new key of a queue its turn', async () => {
    const settings = { ...FAIR, max_attempts: 1_000, backoff: { base: 0 } };
    const { api, publish, receive, post } = await withTenants(queue, settings);
    const failing = distinct(140).flatMap((key) => [key, key, key]);
    await publish(failing);
    let key = '';
    // Enough to deliver every failing job twice.
    for (let turn = 0; turn < 2 * failing.length && key !== 'new'; turn++) {
      if (turn === 200) await publish(['new']);
      const received = await receive();
      key = keysIn(received);
      await post('nack', { claim: received.claim, reason: `e${turn}` });
      await api.clock.advance(10);
    }

    expect(key).toBe('new');
  });

  test('K17: released messages that move under their key go ahead of its parked retries', async () => {
    const settings = { ...FAIR, max_in_flight_per_key: 300 };
    const failed = await withFailed(group, cycle('a', 40), { settings });
    const { api, publish, receive, finish, post, change } = failed;
    await publish(cycle('a', 200));
    const { claim, messages } = await receive(200, { lease: '10m' });
    await post('release', { claim, offsets: messages.slice(1).map(({ offset }) => offset) });
    await change({ max_in_flight_per_key: 1 });
    await receive();
    await elapse(api, 60_000);
    await post('ack', { claim });
    const attempts = [];
    while (attempts.length < 239) attempts.push((await finish()).messages[0].attempt ?? 1);

    expect(attempts).toEqual([...cycle([1], 199), ...cycle([2], 40)]);
  });

  test('K17 K6: `get` goes by age among the failed and released messages under a key', async () => {
    const settings = { ...FAIR, backoff: { base: 0 }, max_in_flight_per_key: 300 };
    const { publish, receive, post, change } = await withFailed(queue, [], { settings });
    await publish(cycle('a', 201));
    await receive();
    const claims = [];
    while (claims.length < 100) claims.push((await receive(2)).claim);
    for (const [at, claim] of claims.entries())
      await post(at < 75 ? 'nack' : 'release', { claim, ...(at < 75 && { reason: `e${at}` }) });
    await change({ max_in_flight_per_key: 1 });
    for (let count = 0; count < 30; count++) await receive();
    const offsets = [];
    for (let page = 0; page < 20; page++)
      offsets.push(...offsetsIn(await post('get', { max: 20, mode: 'remove' })));

    expect(offsets).toEqual(Array.from({ length: 200 }, (_, at) => at + 1));
  });

  test('K16 Q12: `get` has them once they are due', async () => {
    const { api, post, describe } = await withFailed(queue, TWO);
    expect(await describe()).toMatchObject({ retrying: 73, depth: 73 });
    expect((await post('get', { max: 5 })).messages).toEqual([]);
    await elapse(api, 60_000);
    let count = 0;
    for (let round = 0; round < 20; round++)
      count += (await post('get', { max: 100, mode: 'remove' })).messages.length;
    expect([count, (await describe()).depth]).toEqual([73, 0]);
  });

  test('K16 K6: a TTL, a length limit and a purge remove them', async () => {
    const expiring = await withFailed(queue, TWO, { settings: { ...FAIR, message_ttl: '30s' } });
    await elapse(expiring.api, 61_000);
    expect([await expiring.attempts(), (await expiring.describe()).depth]).toEqual([[], 0]);
    const { api, change, describe, post, attempts } = await withFailed(queue, TWO);
    await change({ max_length: 10 });
    expect((await describe()).depth).toBe(10);
    await post('purge');
    await elapse(api, 60_000);
    expect([await attempts(), (await describe()).top_keys]).toEqual([[], []]);
  });

  test('K19: a seek leaves exact counts', async () => {
    const { post, describe } = await withFailed(group, [...cycle('ab', 80), 'c']);
    await post('seek', { from: 41 });

    expect((await describe()).top_keys).toMatchObject([
      { key: 'a', retrying: 21 },
      { key: 'b', retrying: 20 },
    ]);
  });

  test('K19: dropping what a trim removed leaves few notes', async () => {
    const failed = await withFailed(group, cycle('ab', MANY));
    const seen = watchNotes(failed);
    await ok(failed.api, `POST ${failed.source}/trim`, { before: MANY - 2 });

    expect(await failed.describe()).toMatchObject({ dropped: MANY - 2 });
    await elapse(failed.api, 60_000);
    await failed.receive();
    expect(seen.writes).toBeGreaterThan(NOTES_MAX);
    expect(seen.notes).toBeLessThanOrEqual(NOTES_MAX);
  });

  test('K16 S12: a seek keeps those below its target, and a trim drops them', async () => {
    const sought = await withFailed(group, cycle('ab', 70));
    await sought.post('seek', { from: 40 });
    await elapse(sought.api, 60_000);
    expect(await sought.attempts()).toEqual([...cycle([2], 40), ...cycle([1], 30)]);
    const trimmed = await withFailed(group, cycle('ab', 70));
    await ok(trimmed.api, `POST ${trimmed.source}/trim`, { before: 60 });
    await elapse(trimmed.api, 60_000);
    expect(await trimmed.attempts()).toEqual(cycle([2], 10));
    expect(await trimmed.describe()).toMatchObject({ dropped: 60 });
  });
});

test('K16: refills of lines and of retries take two writes if they exceed one', async () => {
  // With one key fewer than a page, each key unparks two rows.
  const failing = cycle(distinct(RETRY_PAGE - 1), 2 * (RETRY_PAGE - 1));
  const { api, publish, finish, attempts } = await withFailed(
    { store: 'aws', kind: 'group' },
    failing,
  );
  const { groups } = api.components;
  const lines = rowsPerWrite(groups);
  const fresh = cycle('abcdefghijklmnopqrstuvwxyz'.slice(0, lines), 200 * lines);
  await publish(fresh);
  async function emptyLines() {
    const { view } = await readView(api.components, { stream: 'jobs', group: 'g' });
    return linesToRefill(standingsOf(view), lines).length;
  }
  do expect((await finish(lines)).messages).toHaveLength(lines);
  while ((await emptyLines()) < lines);
  await elapse(api, 60_000);
  const writes = vi.spyOn(groups, 'change');

  const retried = (await attempts()).filter((attempt) => attempt === 2);

  expect(writes.mock.calls.filter(([, change]) => !fitsOneWrite(change))).toHaveLength(0);
  expect(retried).toHaveLength(failing.length);
});
