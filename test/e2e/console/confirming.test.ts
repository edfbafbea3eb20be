/** Confirming does what the dialog showed, and its result is reported as it was. */
import { expect } from 'vitest';
import type { Client, Queue } from '../../../lib/client/connect.ts';
import { withKeptJobs } from '../../support/queues/kept-steps.ts';
import { accept, act, answer, press, region, test, textOf } from './browser.ts';

const jobs = (length: number, key = 'acme') => Array.from({ length }, () => ({ key, text: 'job' }));

async function withJobs(varve: Client, settings = {}): Promise<Queue> {
  await varve.queue('jobs').declare(settings);
  await varve.queue('jobs').publish(jobs(3));
  return varve.queue('jobs');
}

async function withLetters(varve: Client): Promise<Queue> {
  await varve.queue('failed').declare();
  const claim = await (await withJobs(varve, { deadLetterQueue: 'failed' })).receive({ max: 3 });
  await claim.nack(claim.messages, { terminal: true, reason: 'no such account' });
  await expect.poll(async () => (await varve.queue('failed').describe()).depth).toBe(3);
  return varve.queue('failed');
}

test('T39 CF5: nothing is saved after a failed preview, other values or Back', async ({
  page,
  url,
  varve,
}) => {
  const queue = await withJobs(varve);
  const dialog = page.getByRole('dialog');
  await page.goto(`${url}/#/queues/jobs`);

  await page.route('**/preview', (route) => route.abort(), { times: 1 });
  await act(page, 'Edit settings', { 'Max length': '2' });
  await textOf(dialog.getByRole('alert')).toContain('unreachable');
  expect(await dialog.getByLabel('Go on anyway').count()).toBe(0);

  // The value changes while its preview is under way.
  const changed = Promise.withResolvers<void>();
  await page.route('**/preview', (route) => changed.promise.then(() => route.continue()), {
    times: 1,
  });
  await press(dialog, 'Edit settings');
  await dialog.getByLabel('Max length', { exact: true }).fill('1');
  changed.resolve();
  await dialog.locator('form[aria-busy="false"]').waitFor();
  expect(await dialog.getByLabel('Go on anyway').count()).toBe(0);
  await press(dialog, 'Edit settings');
  await textOf(dialog.getByRole('alert')).toContain('about 2 messages');
  await press(dialog, 'Back');

  const left = Promise.withResolvers<void>();
  await page.route('**/preview', (route) => left.promise.then(() => route.continue()), {
    times: 1,
  });
  await act(page, 'Edit settings', { Lease: '1h' });
  await press(dialog, 'Back');
  const previewed = page.waitForResponse('**/preview');
  left.resolve();
  await previewed;
  await act(page, 'Publish', { Body: 'a later request' });
  await textOf(page.getByRole('status')).toContain('Stored');
  const { settings, depth } = await queue.describe();
  expect([settings, depth]).toEqual([{}, 4]);
});

test.for([
  ['?key=acme', 'Discard'],
  ['', 'Purge'],
])(
  'CF2: %s %s spares the jobs that arrive after its count',
  async ([query, label], { page, url, varve }) => {
    const queue = await withJobs(varve);
    await page.goto(`${url}/#/queues/jobs${query}`);
    await press(page, label);
    await textOf(page.getByRole('dialog')).toContain('3 waiting messages');

    await queue.publish(jobs(50));
    await press(page.getByRole('dialog'), label);

    await textOf(page.getByRole('status')).toMatch(/ed 3 /);
    expect(await queue.describe()).toMatchObject({ depth: 50 });
  },
);

test('CF5: a count that fails leaves nothing to confirm', async ({ page, url, varve }) => {
  await withJobs(varve);
  const dialog = page.getByRole('dialog');
  await page.route('**/discard', (route) => route.abort(), { times: 1 });
  await page.goto(`${url}/#/queues/jobs?key=acme`);

  await press(page, 'Discard');

  await textOf(dialog.getByRole('alert')).toContain('unreachable');
  expect(await dialog.getByRole('button', { name: 'Discard' }).isDisabled()).toBe(true);
  await press(dialog, 'Count again');
  await textOf(dialog).toContain('would discard 3');
});

test('CF2 CF4 CF5: a redrive takes only dead letters, says why it has none, and stops', async ({
  page,
  url,
  varve,
}) => {
  const failed = await withLetters(varve);
  await failed.publish(jobs(9));
  await varve.queue('jobs').publish(jobs(9));
  const dialog = page.getByRole('dialog');
  await page.goto(`${url}/#/queues/jobs`);
  await region(page, 'Push').waitFor();
  expect(await page.getByRole('button', { name: 'Redrive', exact: true }).count()).toBe(0);

  await page.goto(`${url}/#/queues/failed/status`);
  await textOf(page.locator('h1')).toBe('failed');
  await press(page, 'Delete');
  await textOf(dialog).toContain('It holds 3 dead letters, of jobs.');
  await press(dialog, 'Back');
  await press(page, 'Redrive');
  await dialog.getByLabel('Only with this reason').fill('no such');
  await textOf(dialog).toContain('No dead letter is selected. The reason must equal the whole');
  await press(dialog, 'Back');

  const closed = Promise.withResolvers<void>();
  await page.route(
    '**/redrive',
    (route) =>
      closed.promise.then(() => answer(route, { redriven: 1, skipped: 0, cursor: 'next' })),
    { times: 1 },
  );
  await act(page, 'Redrive');
  await dialog.locator('form[aria-busy="true"]').waitFor();
  await press(dialog, 'Back');
  closed.resolve();
  await textOf(page.getByRole('status')).toBe('Stopped. 1 moved.');

  await act(page, 'Redrive', { 'To this queue': 'jobs' });
  await textOf(page.getByRole('status')).toBe('Moved 3 messages to jobs (3).');
  expect(await failed.describe()).toMatchObject({ depth: 9 });
});

test('CF2: a key’s redrive returns a group’s letter that the first page lacks', async ({
  page,
  url,
  varve,
}) => {
  const failed = await withLetters(varve);
  await varve.queue('jobs').publish(jobs(30));
  await varve.stream('orders').publish(jobs(1), { create: true });
  const group = varve.group({ stream: 'orders', name: 'bill' });
  await group.declare({ deadLetterQueue: 'failed' });
  for (const [source, depth] of [
    [varve.queue('jobs'), 33],
    [group, 34],
  ]) {
    const claim = await source.receive({ max: 30 });
    await claim.nack(claim.messages, { terminal: true });
    await expect.poll(() => failed.describe()).toMatchObject({ depth });
  }
  await page.goto(`${url}/#/queues/failed?key=acme`);

  await act(page, 'Redrive');

  await textOf(page.getByRole('status')).toContain('Moved 34 messages');
});

test('CF3: the second editor of a policy is told of the first', async ({ page, url, varve }) => {
  const policy = varve.policy('limits');
  await policy.set({ pattern: '^none', definition: { 'max-length': 5 } });
  await page.goto(`${url}/#/policies`);
  await press(page, 'Edit');
  await page.getByLabel('Max length', { exact: true }).fill('6');

  await policy.set({ pattern: '^none', definition: { 'max-length': 5, lease: '1h' } });
  await press(page.getByRole('dialog'), 'Save');

  await textOf(page.getByRole('alert')).toMatch(/has changed since you read it.*lease/);
  expect((await policy.describe()).definition).toEqual({ 'max-length': 5, lease: '1h' });
});

test('CF5: an update of the page neither changes nor closes a dialog', async ({
  page,
  url,
  varve,
}) => {
  await withJobs(varve);
  const daily = varve.schedule('daily');
  await daily.set({ queue: 'jobs', every: '1D', message: { text: 'a' } });
  await page.goto(`${url}/#/schedules`);
  await press(page, 'Pause');

  await daily.pause();
  await textOf(page.locator('tbody')).toContain('paused');
  await textOf(page.getByRole('dialog')).toContain('Pause daily?');
  await daily.delete();
  await textOf(page.locator('main')).toContain('No schedules found');
  await textOf(page.getByRole('dialog')).toContain('Pause daily?');
});

test('CF6: says that a queue exists, and which destination missed a publish', async ({
  page,
  url,
  varve,
}) => {
  await withJobs(varve);
  await varve.queue('full').declare({ maxLength: 1, overflow: 'reject-publish' });
  await varve.queue('full').publish(jobs(1));
  const events = varve.exchange('events');
  await events.declare({ type: 'fanout' });
  for (const destination of ['jobs', 'full'])
    await events.bind({ destination, destinationType: 'queue' });

  await page.goto(`${url}/#/queues`);
  await act(page, 'Create queue', { Name: 'jobs' });
  await textOf(page.getByRole('status')).toBe('jobs already exists, and was not changed.');

  await page.goto(`${url}/#/exchanges/events`);
  await textOf(page.locator('h1')).toBe('events');
  await act(page, 'Publish', { Body: 'a' });
  await textOf(page.getByRole('status')).toMatch(/^Routed to jobs \(stored\), but not to full \(/);
});

async function confirmAgain(page, name: string, figures: string | RegExp): Promise<void> {
  const dialog = page.getByRole('dialog');
  await press(dialog, name);
  await textOf(dialog.getByRole('alert')).toContain('Nothing was done');
  await textOf(dialog).toMatch(figures);
}

test('CF7: Retry now asks again once more jobs have failed', async ({ page, url, varve }) => {
  const queue = varve.queue('jobs');
  await queue.declare({ maxAttempts: 2, backoff: { base: '1h' } });
  const fail = async (count: number) => {
    await queue.publish(jobs(count));
    const claim = await queue.receive({ max: count });
    await claim.nack(claim.messages);
  };
  await fail(1);
  await page.goto(`${url}/#/queues/jobs`);
  await press(page, 'Retry now');
  await textOf(page.getByRole('dialog')).toContain('make 1 waiting message due');

  await fail(20);
  await confirmAgain(page, 'Retry now', /21 waiting messages due now. 21 are on their last/);

  expect(await queue.describe()).toMatchObject({ retrying: 21 });
  await accept(page, 'Retry now');
  await textOf(page.getByRole('status')).toContain('Made 21 waiting messages due');
});

test('CF7: Delete asks again about more messages, and about kept ones', async ({
  page,
  url,
  varve,
}) => {
  const queue = varve.queue('jobs');
  await queue.declare();
  await page.goto(`${url}/#/queues/jobs`);
  await press(page, 'Delete');
  await textOf(page.getByRole('dialog')).toContain('you are asked again');

  await queue.publish(jobs(24));
  const claim = await queue.receive({ max: 3 });
  await claim.nack(claim.messages, { terminal: true });
  await expect.poll(() => queue.describe()).toMatchObject({ depth: 21, kept: [{ messages: 3 }] });
  await confirmAgain(page, 'Delete', /It has 21 messages. 3 kept messages will be erased/);
  await queue.publish(jobs(44));
  await page.getByLabel('Go on anyway').check();
  await confirmAgain(page, 'Delete', /It has 65 messages/);

  await queue.publish(jobs(1));
  await accept(page, 'Delete');
  await textOf(page.getByRole('status')).toBe('Deleted jobs.');
});

test('CF5 CF7: Purge spares a queue that was created again, and needs messages', async ({
  page,
  url,
  varve,
}) => {
  const queue = await withJobs(varve);
  const dialog = page.getByRole('dialog');
  await page.goto(`${url}/#/queues/jobs`);
  await press(page, 'Purge');
  await textOf(dialog).toContain('3 waiting messages');

  await queue.delete();
  await queue.declare();
  await queue.publish(jobs(12));
  await confirmAgain(page, 'Purge', /12 waiting messages.*deleted and created again/s);

  expect(await queue.describe()).toMatchObject({ depth: 12 });
  await accept(page, 'Purge');
  await textOf(page.getByRole('status')).toBe('Purged 12 messages.');
  await press(page, 'Purge');
  await textOf(dialog).toContain('no messages to purge');
  expect(await dialog.getByRole('button', { name: 'Purge' }).isDisabled()).toBe(true);
});

test.for([
  ['jobs', 'Discard kept'],
  ['jobs?letter=0+varve.dead.jobs', 'Discard message'],
  ['jobs', 'Delete'],
])(
  'CF7: in %s, %s spares a queue that was created again',
  async ([view, label], { page, url, varve }) => {
    const queue = await withKeptJobs(varve);
    const dialog = page.getByRole('dialog');
    await page.goto(`${url}/#/queues/${view}`);
    await press(page, label);
    await dialog.locator('button[type="submit"]:enabled').waitFor();

    await queue.delete();
    await withKeptJobs(varve);
    await confirmAgain(page, label, /deleted and created again/);

    expect(await queue.describe()).toMatchObject({ depth: 1, kept: [{ messages: 3 }] });
  },
);

test('CF4: Delete names what depends on the resource', async ({ page, url, varve }) => {
  const message = { key: 'a', text: 'a' };
  for (const name of ['spare', 'dlx']) await varve.exchange(name).declare({ type: 'fanout' });
  await varve.exchange('events').declare({ type: 'topic', alternateExchange: 'spare' });
  await varve.queue('failed').declare();
  await varve.queue('jobs').declare({ deadLetterQueue: 'failed' });
  await varve.queue('mails').declare({ deadLetterExchange: 'dlx' });
  await varve.queue('unrelated').declare({ deadLetterQueue: 'jobs' });
  await varve.exchange('dlx').bind({ destination: 'failed', destinationType: 'queue' });
  await varve.stream('orders').declare();
  await varve.stream('orders').group('billing').declare({ deadLetterQueue: 'failed' });
  await varve.superStream('clicks').declare({ partitions: 2 });
  await varve.group({ superStream: 'clicks', name: 'counter' }).declare();
  await varve.exchange('events').bind({ destination: 'clicks', destinationType: 'exchange' });
  await varve.schedule('tick').set({ exchange: 'clicks', every: '1D', message });

  for (const [view, effects] of Object.entries({
    'streams/orders/settings': 'It loses 1 group: billing.',
    'super-streams/clicks/settings':
      'It loses 1 group: counter. It loses 1 binding, from events. 1 schedule will have no destination: tick.',
    'queues/failed/status':
      'It loses 1 binding, from dlx. It receives the dead letters of jobs, mails, orders / billing.',
    'exchanges/spare': 'It is the alternate exchange of events.',
    'exchanges/dlx': 'It no longer routes to failed. It receives the dead letters of mails.',
  })) {
    await page.goto(`${url}/#/${view}`);
    await textOf(page.locator('h1')).toBe(view.split('/')[1]);
    await press(page, 'Delete');
    await textOf(page.getByRole('dialog').locator('[aria-live] b')).toBe(effects);
    await press(page.getByRole('dialog'), 'Back');
  }
});
