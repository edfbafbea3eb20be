/** An operator finds, retries, redrives and drops the messages of one key, and those of other keys stay as they are. */
import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import { type Client, connect, type Group, type Queue } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { sign, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { accept, act, answer, audit, follow, press, region, test, textOf } from './browser.ts';

const BACKOFF = { base: '1h', cap: '1h' };
const LOCAL_TIME = String.raw`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`;
const ODD_KEYS = [
  '<img src=x onerror=alert(1)>',
  ' two  spaces ',
  '../a/b?c=d&key=e#f',
  '100%25 + (.*) "q" \\',
  'Müller 東京\n🙂',
  'k'.repeat(255),
];

type Nack = Parameters<Awaited<ReturnType<Queue['receive']>>['nack']>[1];

/** Publishes `count` messages, and fails them all. */
async function fail(
  [destination, receiver]: readonly [Pick<Queue, 'publish'>, Queue | Group],
  { key, count }: { key: string; count: number },
  nack: Nack,
): Promise<void> {
  await destination.publish(Array(count).fill({ key, json: { event: 'invoice.paid' } }));
  const claim = await receiver.receive({ max: count });
  expect(claim.messages.map((one) => one.key)).toEqual(Array(count).fill(key));
  await claim.nack(claim.messages, nack);
}

/** Four customers are down, two of them with dead letters, and two have asked for a pause. */
async function incident(varve: Client): Promise<{ hooks: Queue; failed: Queue }> {
  const [hooks, failed] = [varve.queue('hooks'), varve.queue('failed')];
  await failed.declare();
  await hooks.declare({
    maxAttempts: 8,
    backoff: BACKOFF,
    deadLetterQueue: 'failed',
    ratePerKey: { messages: 100, burst: 20 },
  });
  const error = { errorType: 'HttpError', reason: 'the endpoint answered 500' };
  for (const key of ['back', 'down'])
    await fail([hooks, hooks], { key, count: 2 }, { ...error, terminal: true });
  for (const [key, count] of Object.entries({ down: 5, back: 4, left: 3 }))
    await fail([hooks, hooks], { key, count }, error);
  await fail([hooks, hooks], { key: 'resting', count: 1 }, { delay: '1h', pauseKey: true });
  await fail([hooks, hooks], { key: 'paused', count: 1 }, { delay: '2h', pauseKey: true });
  await hooks.publish(['paused', 'resting', 'left'].map((key) => ({ key, text: 'new' })));
  await expect.poll(async () => (await failed.describe()).ready).toBe(4);
  return { hooks, failed };
}

/** The messages with their attempts, and when their retries are due. */
async function stateOf(queue: Queue, key: string): Promise<object> {
  return {
    messages: await queue.get({ key, max: 100 }),
    waiting: await queue.errors({ key, waiting: true }),
  };
}

async function finishDue(receiver: Queue | Group): Promise<unknown[]> {
  const claim = await receiver.receive({ max: 100 });
  if (claim.messages.length > 0) await claim.ack();
  return claim.messages.map(({ key }) => key);
}

const mainButtons = (page: Page) => expect.poll(() => page.locator('.primary').allInnerTexts());
const headingButtons = (page: Page) =>
  expect.poll(() => page.locator('main > .heading button').allInnerTexts());

test('MO5 MO6 MO7 MO9: repairs four customers of a queue, and changes no other', async ({
  page,
  url,
  varve,
}) => {
  const { hooks, failed } = await incident(varve);
  const others = () =>
    Promise.all([stateOf(hooks, 'down'), stateOf(hooks, 'resting'), stateOf(failed, 'down')]);
  const [dialog, toast] = [page.getByRole('dialog'), page.getByRole('status')];
  const failing = region(page, 'Waiting for a retry');
  const before = await others();

  await page.goto(url);
  await textOf(region(page, 'Needs attention')).toContain('14 messages failing or postponed');
  await audit(page, 'key-overview');
  await follow(page, 'See their errors and keys');
  await textOf(failing).toMatch(/most failures\s+down 5\s+back 4\s+left 3/);
  await mainButtons(page).toEqual(['Retry now']);
  await audit(page, 'key-queue');
  await press(page, 'Retry now');
  await textOf(dialog).toMatch(new RegExp(`2 keys stay paused.*"paused" until ${LOCAL_TIME}`));
  await audit(page, 'key-retry-all');

  await follow(dialog, '"paused"');
  await textOf(page.locator('main')).toMatch(new RegExp(`key is paused until ${LOCAL_TIME}`));
  await audit(page, 'key-paused');

  await follow(page, 'hooks');
  await follow(failing, 'left');
  await press(page, 'Discard');
  await textOf(dialog).toMatch(/would discard 4 waiting .* "left". Messages in flight return/);
  await audit(page, 'key-discard');
  await press(dialog, 'Discard');
  await textOf(toast).toContain('Discarded 4 waiting messages');
  await textOf(region(page, 'Next messages')).toContain('No messages are waiting.');

  await page.goto(`${url}/#/queues/hooks?key=paused`);
  await act(page, 'Retry now');
  await textOf(toast).toContain('The key’s pause has ended.');
  await textOf(page.locator('main')).toContain('This key is not paused.');
  const delivered: unknown[] = [];
  const deliveries = () =>
    expect.poll(async () => delivered.push(...(await finishDue(hooks))) && delivered.join());
  await deliveries().toBe('paused,paused');

  await follow(page, 'hooks');
  await follow(failing, 'back');
  await textOf(failing).toMatch(/HttpError\s+4\s/);
  await act(page, 'Retry these now');
  await textOf(toast).toContain('Made 4 waiting messages due now.');
  await follow(page, 'failed');
  await textOf(region(page, 'Next messages')).toMatch(/back\s+HttpError: the endpoint answered/);
  await mainButtons(page).toEqual(['Redrive']);
  await audit(page, 'key-dead-letters');
  await act(page, 'Redrive');
  await textOf(toast).toMatch(/^Moved 2 messages to .*hooks/);

  await deliveries().toBe(`paused,paused${',back'.repeat(6)}`);
  expect(await others()).toEqual(before);
});

test('MO8 MO9: after a search, Redrive takes the key that was searched for, or asks', async ({
  page,
  url,
  varve,
}) => {
  const { failed } = await incident(varve);
  await page.goto(`${url}/#/queues/failed/messages?text=dow`);
  await mainButtons(page).toEqual(['Redrive']);
  await textOf(region(page, 'Error types')).toContain('most failures');
  await audit(page, 'dead-letter-queue');
  for (const button of ['Redrive', 'Redrive these']) {
    await act(page, button);
    await textOf(page.getByRole('alert')).toContain('The search does not limit this redrive');
    await press(page, 'Back');
  }
  expect((await failed.describe()).ready).toBe(4);

  await page.goto(`${url}/#/queues/failed/messages?text=back`);
  await act(page, 'Redrive');
  await textOf(page.getByRole('status')).toContain('Moved 2 messages');
  expect((await failed.get({ max: 9 })).map(({ key }) => key)).toEqual(['down', 'down']);

  await act(page, 'Redrive');
  await accept(page, 'Redrive');
  await expect.poll(async () => (await failed.describe()).ready).toBe(0);
});

test('MO5 MO6: any key stays text, and selects only its own messages of a group', async ({
  page,
  url,
  varve,
}) => {
  const [stream, group] = [varve.stream('orders'), varve.group({ stream: 'orders', name: 'bill' })];
  await stream.declare();
  await group.declare({ backoff: BACKOFF });
  for (const key of [...ODD_KEYS, 'other']) {
    await fail([stream, group], { key, count: 2 }, { errorType: 'TypeError', terminal: true });
    await fail([stream, group], { key, count: 1 }, { errorType: 'Timeout' });
  }

  for (const [at, key] of ODD_KEYS.entries()) {
    await page.goto(`${url}/#/streams/orders/groups/bill`);
    const links = region(page, 'Error types').getByRole('link');
    await expect.poll(() => links.count()).toBe(ODD_KEYS.length + 1 - at);
    if (at === 0) await audit(page, 'key-group');
    await links.filter({ hasText: key.slice(0, 8).trim() }).click();
    await expect.poll(() => page.locator('h1').textContent()).toBe(key);
    await textOf(region(page, 'Error types')).toMatch(/TypeError\s+2\s/);
    if (key.length === 255) await audit(page, 'key-in-group');
    await act(page, ['Redrive', 'Redrive these', 'Discard'][at % 3]);
    await textOf(region(page, 'Messages')).toContain('No messages are dead.');
    await act(page, 'Retry now');
    await textOf(page.getByRole('status')).toContain('Made 1 waiting message due now.');
    expect(await finishDue(group)).toEqual(Array(at % 3 === 2 ? 1 : 3).fill(key));
    expect(await page.locator('img').count()).toBe(0);
  }

  expect(await group.describe()).toMatchObject({ dead: 2, ready: 1 });
});

test('MO5 MO6: a key of a super stream’s group leads to its partition', async ({
  page,
  url,
  varve,
}) => {
  const [clicks, group] = [
    varve.superStream('clicks'),
    varve.group({ superStream: 'clicks', name: 'count' }),
  ];
  await clicks.declare({ partitions: 3 });
  await group.declare();
  await clicks.publish(['ada', 'ada', 'bob'].map((key) => ({ key, text: `click of ${key}` })));
  await expect
    .poll(async () => {
      const claim = await group.receive({ member: 'm' });
      if (claim.messages.length > 0) await claim.nack(claim.messages, { terminal: true });
      return (await group.describe()).dead;
    })
    .toBe(3);
  await page.goto(`${url}/#/super-streams/clicks/groups/count`);
  await page.getByLabel('Exact key').fill('ada');
  await press(page, 'Open');

  await follow(page, 'History in the stream');
  await textOf(region(page, 'Messages from first')).toContain('click of ada');
  await page.goBack();
  await act(page, 'Redrive');

  await textOf(page.getByRole('status')).toBe('Requeued 2 messages.');
  expect(await group.describe()).toMatchObject({ dead: 1 });
});

test('MO6: a discard waits for its dry run, shows its progress, and Back stops it', async ({
  page,
  url,
  varve,
}) => {
  await incident(varve);
  const [counted, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  let requests = 0;
  await page.route('**/discard', async (route) => {
    if (route.request().postDataJSON().dry_run) return counted.promise.then(() => route.continue());
    if (++requests === 2) await closed.promise;
    await answer(route, { discarded: 2, cursor: 'next' });
  });
  await page.goto(`${url}/#/queues/hooks/messages`);
  await page.getByLabel('Exact key').fill('down');
  await press(page, 'Search');
  const dialog = page.getByRole('dialog');

  await press(page, 'Discard');
  expect(await dialog.getByRole('button', { name: 'Discard' }).isDisabled()).toBe(true);
  counted.resolve();
  await press(dialog, 'Discard');
  await textOf(dialog).toContain('2 discarded so far.');
  await press(dialog, 'Back');
  await expect.poll(() => page.locator('dialog').count()).toBe(0);
  closed.resolve();

  await textOf(page.getByRole('status')).toBe('Stopped. 4 discarded.');
  expect(requests).toBe(2);
});

test('MO7: a key’s view offers only the actions that the scopes allow', async ({ page }) => {
  await using server = await startServer({ env: TOKEN_SETTINGS });
  const { url } = server;
  const owner = connect({ url, token: await sign({ scope: 'configure:*/* write:*/* read:*/*' }) });
  await incident(owner);
  const [stream, group] = [owner.stream('orders'), owner.group({ stream: 'orders', name: 'bill' })];
  await stream.declare();
  await group.declare();
  await fail([stream, group], { key: 'back', count: 1 }, { terminal: true });
  const paths = ['queues/hooks', 'queues/failed', 'streams/orders/groups/bill'];
  await page.goto(url);

  for (const [scope, ...buttons] of [
    ['write:*/other configure:*/other', ['Discard'], ['Discard'], []],
    [
      'write:*/hoo* configure:*/orders',
      ['Retry now', 'Discard'],
      ['Redrive', 'Discard'],
      ['Retry now', 'Redrive', 'Discard'],
    ],
  ]) {
    await page.getByLabel('Token').fill(await sign({ scope: `read:*/* ${scope}` }));
    await press(page, 'Sign in');
    await page.getByRole('button', { name: 'Sign out' }).waitFor();
    for (const [at, path] of paths.entries()) {
      await page.goto(`${url}/#/${path}?key=back`);
      await textOf(page.locator('main')).toMatch(
        new RegExp(`${path.split('/').at(-1)}.*Example`, 's'),
      );
      await headingButtons(page).toEqual(buttons[at]);
      expect(await page.locator('td button').count()).toBe(scope.includes('other') ? 0 : 1);
    }
    await press(page, 'Sign out');
  }
});

test('MO5 MO10: a notice links its key in local time, and default settings are folded', async ({
  page,
  url,
  varve,
}) => {
  const { hooks } = await incident(varve);
  await finishDue(hooks);
  const { top_keys: keys = [] } = await hooks.describe();
  const readyMs = keys.find(({ key }) => key === 'paused')?.ready_at;
  const local = new Date(Number(readyMs)).toLocaleString('sv', { timeZone: 'Europe/Stockholm' });
  await page.goto(url);
  await textOf(region(page, 'Needs attention')).toContain(
    `"paused" waits longest, until ${local};`,
  );
  await audit(page, 'key-notice');
  await follow(page, '"paused"');
  await textOf(page.locator('h1')).toBe('paused');

  await follow(page, 'hooks');
  const settings = region(page, 'Effective settings');
  await textOf(settings).toMatch(/max_attempts\s+8/);
  await textOf(settings).not.toContain('overflow');
  await settings.getByText('default settings').click();
  await textOf(settings).toContain('overflow');
  await follow(region(page, 'Busiest keys'), 'resting');
  await textOf(page.locator('h1')).toBe('resting');

  await varve.stream('orders').declare();
  await varve.group({ stream: 'orders', name: 'bill' }).declare({ maxDelays: 9 });
  await page.goto(`${url}/#/streams/orders/groups/bill`);
  await textOf(region(page, 'Settings')).toMatch(
    /over[^.]*\.\s+max_delays\s+9\s+\d+ default settings/,
  );
});
