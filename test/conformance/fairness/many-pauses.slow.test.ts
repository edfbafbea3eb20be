/** More keys are paused than there are lines. */

import { describe, expect, test, vi } from 'vitest';
import { unavailableError } from '../../../lib/ports/store-error.ts';
import { fileInProcess } from '../../support/api-test.ts';
import { DONE, GROUP, HOOK, pushing, QUEUE } from '../../support/push/pushing.ts';

fileInProcess('its hand on the clock');

const HOUR_MS = 3_600_000;
const PAUSED = Array.from({ length: 1_100 }, (_, index) => `limited-${index}`);

describe.each([
  { store: 'embedded', path: GROUP },
  { store: 'aws', path: QUEUE },
])('a target on the $store store, at $path', ({ store, path }) => {
  /** Each key is paused by its first message, and then gets `events` more, in turn with the others. */
  async function withPausedKeys(events) {
    const push = pushing({ store });
    const receiver = { isLimited: true, handled: [] };
    push.handler = ({ offsets, texts, attempts }) => {
      if (receiver.isLimited && texts[0] !== 'healthy') {
        const failures = offsets.map((offset) => ({ offset, delayMs: HOUR_MS, pausesKey: true }));
        return { kind: 'done', failures };
      }
      receiver.handled.push(
        ...texts.map((text, at) => ({ text, offset: offsets[at], attempt: attempts[at] })),
      );
      return DONE;
    };
    const publishRound = () => push.publish(path, ...PAUSED.map((key) => ({ key, text: key })));
    await push.declare(path, { fairness: 'key' });
    await publishRound();
    await push.request(`PUT ${path}/push`, HOOK);
    await push.pass(5_000, 250);
    expect(push.calls.splice(0).flatMap(({ offsets }) => offsets)).toHaveLength(PAUSED.length);
    for (let left = events; left > 0; left--) await publishRound();
    await push.pass(5_000, 250);
    return { push, receiver };
  }

  // Twenty do not fit in the root, so they wait in the rows of their lines.
  test.for([2, 20])(
    'K31: another key is served beside paused ones with %i messages each',
    async (events) => {
      const { push } = await withPausedKeys(events);

      await push.publish(path, { key: 'shop', text: 'healthy' });
      await push.pass(1_000, 100);

      expect(push.texts()).toEqual(['healthy']);
    },
  );

  /** 130 keys with two first attempts that wait two minutes, and 600 keys whose calls then fail. */
  async function behindRetries({ pausesKey = true } = {}) {
    const push = pushing({ store });
    const limited = PAUSED.slice(0, 130);
    const down = Array.from({ length: 600 }, (_, index) => `down-${index}`);
    const send = (keys) => push.publish(path, ...keys.map((key) => ({ key, text: key })));
    const failAll = (failure) => {
      push.handler = ({ offsets }) => ({
        kind: 'done',
        failures: offsets.map((offset) => ({ offset, ...failure })),
      });
    };
    await push.declare(path, { fairness: 'key', backoff: { base: '5s', factor: 6, cap: '10h' } });
    await push.request(`PUT ${path}/push`, { ...HOOK, batch_size: 1, concurrency: 100 });
    failAll({ delayMs: 120_000, pausesKey });
    for (const keys of [limited, limited]) {
      await send(keys);
      await push.pass(2_000, 250);
    }
    // From here on no call succeeds, so nothing ends the probes.
    failAll({});
    await send(down);
    await push.pass(5_000, 250);
    push.calls.length = 0;
    const firstAttempts = () =>
      push.calls.flatMap(({ attempts, texts }) => (attempts[0] === 1 ? texts : [])).sort();
    await push.pass(110_000, 5_000);
    expect(firstAttempts()).toEqual([]);
    return { push, send, firstAttempts, waiting: [...limited, ...limited].sort() };
  }

  // The pauses end, or only the delays, which leaves the turns fewer rows all along.
  test.for([true, false])(
    'PU30 K31: first attempts are on time behind probed retries, with pauses: %s',
    async (pausesKey) => {
      const { push, firstAttempts, waiting } = await behindRetries({ pausesKey });

      await push.pass(7_000, 250);

      expect(firstAttempts()).toEqual(waiting);
      expect(push.calls.length - waiting.length).toBeLessThan(20);
    },
  );

  test('PU30 K31: each key gets a turn before the retries that fail slowly, while other calls succeed', async () => {
    const { push, send, firstAttempts, waiting } = await behindRetries();
    push.handler = ({ offsets: [offset], texts: [text] }) =>
      text.startsWith('down')
        ? push.after(10_000 + 150 * (offset % 100), { kind: 'done', failures: [{ offset }] })
        : DONE;

    // The 600 retries keep the 100 calls busy for over 100 s. This waits half as long.
    for (let second = 0; second < 50; second++) {
      await send(['healthy']);
      await push.pass(1_000, 500);
    }
    const served = new Set(firstAttempts());
    push.handler = () => DONE;
    await push.pass(30_000, 5_000);

    expect(waiting.filter((key) => !served.has(key))).toEqual([]);
  });

  test('PU30: new messages are pushed while the search for first attempts fails', async () => {
    const { push, send, firstAttempts } = await behindRetries();
    const { groups } = push.api.components;
    const dueRows = groups.dueRows.bind(groups);
    vi.spyOn(groups, 'dueRows').mockImplementation((source, limit, fromMs) =>
      limit >= 128 ? Promise.reject(unavailableError('throttled')) : dueRows(source, limit, fromMs),
    );
    await push.pass(5_000, 500);

    await send(['healthy']);
    await push.pass(3_000, 250);

    expect(firstAttempts()).toContain('healthy');
  });

  test('K31 K20: a retry frees one key, and the end of the pauses all others, each on its first attempt', async () => {
    const { push, receiver } = await withPausedKeys(2);
    receiver.isLimited = false;
    const { items } = await push.request(`GET ${path}/errors?waiting=true`);
    expect(items.map(({ count }) => count)).toEqual([PAUSED.length]);

    await push.request(`POST ${path}/retry`, { key: PAUSED[700] });
    await push.pass(1_000, 100);
    expect(receiver.handled.map(({ text }) => text)).toEqual(Array(3).fill(PAUSED[700]));

    await push.pass(HOUR_MS - 60_000, HOUR_MS / 4);
    expect(receiver.handled).toHaveLength(3);
    await push.pass(120_000, 1_000);
    expect(receiver.handled).toHaveLength(3 * PAUSED.length);
    expect(new Set(receiver.handled.map(({ offset }) => offset)).size).toBe(3 * PAUSED.length);
    expect(receiver.handled.filter(({ attempt }) => attempt > 1)).toEqual([]);
  });
});

test('K31: backlogs that were in the rows of their lines before the pauses make room as lines run out', async () => {
  const push = pushing({ store: 'aws' });
  async function publishRounds(keys, rounds) {
    for (let left = rounds; left > 0; left--)
      await push.publish(QUEUE, ...keys.map((key) => ({ key, text: key })));
  }
  await push.declare(QUEUE, { rate_per_key: { messages: 1, per: '1m' } });
  await publishRounds(PAUSED.slice(0, 1_000), 20);
  await push.request(`PUT ${QUEUE}/push`, HOOK);
  await push.pass(30_000, 1_000);
  push.handler = ({ offsets }) => ({
    kind: 'done',
    failures: offsets.map((offset) => ({ offset, delayMs: HOUR_MS, pausesKey: true })),
  });
  await push.pass(65_000, 5_000);
  push.handler = () => DONE;

  // These wait for their rate, in more lines than the paused keys left free.
  await publishRounds(PAUSED.slice(1_000), 3);
  await push.publish(QUEUE, { key: 'shop', text: 'healthy' });
  await push.pass(3_000, 250);

  expect(push.calls.flatMap(({ texts }) => texts)).toContain('healthy');
});

test('K31: keys whose short pauses repeat make room as lines run out', async () => {
  const push = pushing({ store: 'aws' });
  push.handler = ({ offsets, texts }) => ({
    kind: 'done',
    failures: offsets.flatMap((offset, at) =>
      texts[at] === 'healthy' ? [] : { offset, delayMs: 5_000, pausesKey: true },
    ),
  });
  await push.declare(QUEUE, { fairness: 'key' });
  for (let left = 20; left > 0; left--)
    await push.publish(QUEUE, ...PAUSED.map((key) => ({ key, text: key })));
  await push.request(`PUT ${QUEUE}/push`, HOOK);
  await push.pass(3_000, 500);

  await push.publish(QUEUE, { key: 'shop', text: 'healthy' });
  await push.pass(3_000, 500);

  expect(push.calls.flatMap(({ texts }) => texts)).toContain('healthy');
});

test('K11: on a folder, the pauses of concurrent calls do not conflict', async () => {
  const push = pushing({ store: 'embedded' });
  const change = vi.spyOn(push.api.components.groups, 'change');
  push.handler = ({ offsets }) =>
    push.after(50, {
      kind: 'done',
      failures: [{ offset: offsets[0], delayMs: HOUR_MS, pausesKey: true }],
    });
  await push.declare(QUEUE, { fairness: 'key' });
  await push.publish(QUEUE, ...PAUSED.slice(0, 100).map((key) => ({ key, text: key })));
  await push.request(`PUT ${QUEUE}/push`, { ...HOOK, batch_size: 1, concurrency: 100 });
  await push.pass(2_000);

  const outcomes = await Promise.all(change.mock.results.map(({ value }) => value));
  expect((await push.request(`GET ${QUEUE}`)).retrying).toBe(100);
  expect(outcomes.length).toBeGreaterThan(0);
  expect(outcomes.filter(({ kind }) => kind === 'conflict')).toEqual([]);
});
