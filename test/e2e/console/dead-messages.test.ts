/** A source's page, search and key view cover its messages, wherever they are stored. */
import { expect } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { startProvider } from '../../support/identity-provider.ts';
import { withKeptLetters } from '../../support/queues/kept-steps.ts';
import { act, audit, follow, press, region, test, textOf } from './browser.ts';
import { findDeadJob, search, withDeadJobs } from './dead-steps.ts';
import { fillPages, tour } from './tour.ts';

const rowsIn = (page, card: string) =>
  expect.poll(() => region(page, card).locator('tbody tr').count());

test('MO17 A22: with inspect from an identity provider, finds a dead job from its queue', {
  timeout: 300_000,
}, async ({ page }) => {
  const all = 'varve.configure:*/* varve.write:*/* varve.read:*/* varve.tag:administrator';
  const provider = await startProvider(`${all} varve.inspect:*/*`);
  await using server = await startServer({ env: provider.settings, onLog() {} });
  const { url } = server;
  const owner = connect({ url, token: await provider.token(all) });
  await fillPages(owner);
  await withDeadJobs(owner, 'bills');
  await withDeadJobs(owner, 'others', { deadLetterQueue: 'failed' });
  await withDeadJobs(owner, 'refunds', { deadLetterQueue: 'failed' });
  await owner.exchange('dlx').declare({ type: 'fanout' });
  await owner.exchange('dlx').bind({ destination: 'failed', destinationType: 'queue' });
  await withDeadJobs(owner, 'routed', { deadLetterExchange: 'dlx' });
  await page.goto(url);
  await page.getByLabel('Token').fill(await provider.token('varve.inspect:*/*'));
  await press(page, 'Sign in');
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  const refused: string[] = [];
  page.on('response', (one) => [400, 403].includes(one.status()) && refused.push(one.url()));

  await findDeadJob(page, url, { queue: 'bills', card: 'Kept messages' });
  await audit(page, 'dead-job');
  await findDeadJob(page, url, { queue: 'refunds', card: 'Dead letters in failed' });
  await findDeadJob(page, url, { queue: 'routed', card: 'Dead letters in failed' });

  expect(await Array.fromAsync(tour(page, url))).toContain('queues/mail?key=ada');
  expect(refused).toEqual([]);
});

test('MO20: a source whose jobs have died is failing, wherever they are stored', async ({
  page,
  url,
  varve,
}) => {
  await varve.queue('failed').declare();
  await varve.queue('idle').declare({ deadLetterQueue: 'failed' });
  await withDeadJobs(varve, 'bills');
  await withKeptLetters(varve);
  const [attention, queues] = [region(page, 'Needs attention'), region(page, 'Queues')];
  await page.goto(url);
  await textOf(queues).toMatch(/^bills\s+failing.*^idle\s+healthy/ms);
  await withDeadJobs(varve, 'refunds', { deadLetterQueue: 'failed', jobs: 3 });

  await textOf(queues).toMatch(/^refunds\s+failing.*^idle\s+healthy/ms);
  await textOf(region(page, 'Streams')).toMatch(/^orders\s+failing/m);
  await textOf(attention).toMatch(/orders \/ billing\s+[^\t]*3 kept messages/);
  expect(await attention.getByText('14 kept messages', { exact: true }).count()).toBe(1);
  expect(await attention.innerText()).not.toMatch(/varve \w+ dead/);
  await audit(page, 'dead-overview');
  await follow(attention.getByRole('listitem').filter({ hasText: 'List them: bills' }), 'bills');
  await textOf(page.locator('main > .heading')).toMatch(/bills\s+14 kept messages/);

  await page.goto(`${url}/#/queues/refunds`);
  await textOf(page.locator('main > .heading')).toMatch(/refunds\s+3 dead letters in failed/);
  await textOf(page.locator('main')).toMatch(
    /Dead\s+3\s.*queue failed has 3 dead letters of this queue/s,
  );
  await rowsIn(page, 'Dead letters in failed').toBe(3);
  await audit(page, 'dead-lettered-jobs');
});

test('S10: a group’s backlog is its unfinished messages', async ({ page, url, varve }) => {
  await varve.stream('orders').publish(Array(10).fill({ text: 'a' }), { create: true });
  const group = varve.group({ stream: 'orders', name: 'bill' });
  await group.declare({ start: 'first', lease: '10m' });
  await group.receive({ max: 1 });
  await (await group.receive({ max: 7 })).ack();

  await page.goto(`${url}/#/streams/orders/groups/bill`);
  await textOf(page.locator('main')).toMatch(/Backlog\s+3\s/);
  await page.goto(url);
  await textOf(page.locator('figure.lag')).toMatch(/^Backlog\s*3$/);
});

test('MO17: pages through kept jobs, and redrives those of one key', async ({
  page,
  url,
  varve,
}) => {
  const bills = await withDeadJobs(varve, 'bills');
  const kept = region(page, 'Kept messages');
  await page.goto(`${url}/#/queues/bills`);
  await textOf(kept).toMatch(/keeps 14 in all.*customer-9.*More follow/s);
  await rowsIn(page, 'Kept messages').toBe(10);
  expect(await page.locator('main').innerHTML()).not.toMatch(/queues\/varve\./);
  await follow(kept, 'Show more');
  await rowsIn(page, 'Kept messages').toBe(4);

  await follow(kept, '13');
  await act(page, 'Discard message');
  await textOf(page.getByRole('status')).toBe('Discarded 1 message.');
  await follow(kept, 'customer-12');
  await act(page, 'Redrive kept');

  await textOf(page.getByRole('status')).toContain('Moved 1 message');
  await textOf(region(page, 'Next messages')).toContain('bills invoice 12');
  await textOf(kept).toContain('This queue has none with this key.');
  expect(await bills.kept.discard({ dryRun: true })).toBe(12);

  await page.goto(`${url}/#/queues/varve.dead.bills`);
  await textOf(page.locator('main')).toContain('holds the kept messages of the queue bills');
  expect(await page.locator('main').innerText()).not.toContain('Delayed messages');
  await follow(page, 'bills');
  await textOf(page.locator('h1')).toBe('bills');
});

test('MO17: a shared dead-letter queue is searched in steps, and only own letters return', async ({
  page,
  url,
  varve,
}) => {
  await varve.queue('failed').declare();
  const others = await withDeadJobs(varve, 'others', { deadLetterQueue: 'failed', jobs: 1_000 });
  await expect.poll(async () => (await varve.queue('failed').describe()).ready).toBe(1_000);
  const bills = await withDeadJobs(varve, 'bills', { deadLetterQueue: 'failed', jobs: 3 });
  const letters = region(page, 'Dead letters in failed');
  await page.goto(`${url}/#/queues/bills`);
  await textOf(letters).toMatch(/has none so far.*stopped after 1,000 messages/s);
  await follow(letters, 'Search further');
  await follow(letters, 'customer-1');

  await rowsIn(page, 'Dead letters in failed').toBe(1);
  await act(page, 'Redrive listed');

  await textOf(page.getByRole('status')).toMatch(/^Moved 1 message to .*bills/);
  expect([(await bills.describe()).depth, (await others.describe()).depth]).toEqual([1, 0]);
});

test('MO17: a key’s view in a group has its kept letters, and no other group’s', async ({
  page,
  url,
  varve,
}) => {
  const [billing, shipping] = await withKeptLetters(varve, 'superStream');
  await page.goto(`${url}/#/super-streams/orders/groups/billing`);
  await rowsIn(page, 'Kept messages').toBe(3);
  await follow(region(page, 'Kept messages'), 'bob');
  await rowsIn(page, 'Kept messages').toBe(1);

  await act(page, 'Discard kept');

  await textOf(page.getByRole('status')).toBe('Discarded 1 message.');
  expect(await billing.kept.discard({ dryRun: true })).toBe(2);
  expect(await shipping.kept.discard({ dryRun: true })).toBe(3);
});

test('MO18: a search and a key’s view find retrying and delayed jobs', async ({
  page,
  url,
  varve,
}) => {
  const jobs = varve.queue('jobs');
  await jobs.declare({ backoff: { base: '1h' } });
  await jobs.publish({ key: 'acme', text: 'a failed reminder' });
  const claim = await jobs.receive();
  await claim.nack(claim.messages);
  await jobs.publish(Array(100).fill({ key: 'other', text: 'soon', delayMs: 3_600_000 }));
  await jobs.publish({ key: 'acme', text: 'a later reminder', delayMs: 7_200_000 });
  const delayed = region(page, 'Delayed');
  await page.goto(`${url}/#/queues/jobs`);

  await search(page, 'Text in key, headers or body', 'reminder');
  await textOf(region(page, 'Next messages')).toContain('a failed reminder');
  await textOf(delayed).toMatch(/None has this text so far.*Searched 100 delayed/s);
  await follow(delayed, 'Search later ones');
  await follow(delayed, 'acme');
  await follow(delayed, 'Search later ones');

  await textOf(delayed).toContain('a later reminder');
  await page.goto(`${url}/#/delayed`);
  await follow(region(page, 'In delivery order'), 'other');
  await textOf(page.locator('h1')).toBe('other');
});

test('MO11: a queue’s list follows its counts, and marks a key that is cut', async ({
  page,
  url,
  varve,
}) => {
  const jobs = varve.queue('jobs');
  await jobs.declare();
  await page.goto(`${url}/#/queues/jobs/messages`);
  await textOf(region(page, 'Next messages')).toContain('No messages are waiting.');

  for (const total of [1, 2]) {
    await jobs.publish({ key: 'customer-'.repeat(9), text: 'a job' });
    await rowsIn(page, 'Next messages').toBe(total);
  }

  const cut = await page
    .getByRole('link', { name: /^customer/ })
    .first()
    .evaluate((link) => [link.scrollWidth > link.clientWidth, getComputedStyle(link).textOverflow]);
  expect(cut).toEqual([true, 'ellipsis']);
});

test('MO14: a search by key leaves the chosen partition', async ({ page, url, varve }) => {
  const clicks = varve.superStream('clicks');
  await clicks.declare({ partitions: 2 });
  const [{ stream }] = await clicks.publish({ key: 'ada', text: 'a click' });
  const other = stream === 'clicks-0' ? 'clicks-1' : 'clicks-0';
  await page.goto(`${url}/#/super-streams/clicks/messages?partition=${other}`);

  await page.getByLabel('Filter', { exact: true }).fill('key=ada');
  await press(page, 'Apply');

  await textOf(region(page, 'Latest messages')).toContain('a click');
});

test('MO11: nothing stays green while the service answers no request', async ({
  page,
  url,
  varve,
}) => {
  await varve.queue('jobs').declare();
  await page.goto(url);
  await textOf(page.locator('main')).toMatch(/Nothing is stuck.*healthy/s);
  const thawed = Promise.withResolvers<void>();

  await page.route('**/*', (route) => thawed.promise.then(() => route.continue()));

  await expect.poll(() => page.locator('.good').count(), { timeout: 25_000 }).toBe(0);
  await textOf(page.locator('main')).toMatch(/does not answer.*not checked/s);
  thawed.resolve();
  await textOf(page.locator('main')).toContain('Nothing is stuck');
  await page.unrouteAll({ behavior: 'wait' });
});
