/** The console leads from a group to its failures, and runs waiting messages now. */
import { expect } from 'vitest';
import { breakBilling, expectRepaired } from '../../support/groups/broken-handler.ts';
import { act, answer, audit, follow, press, region, test, textOf } from './browser.ts';
import { repairInConsole } from './repair-steps.ts';

test('S29 S32: finds a lost order, redrives it and retries the waiting ones', async ({
  page,
  url,
  varve,
}) => {
  const incident = await breakBilling(varve, 'orders', 50);

  await repairInConsole(page, url, incident);

  await expectRepaired(incident);
});

test('a dead-letter queue opens on its dead letters, and Redrive moves them', async ({
  page,
  url,
  varve,
}) => {
  const { queue } = await breakBilling(varve, 'orders', 50);
  await page.route('**/errors', async (route) => {
    const json = await (await route.fetch()).json();
    const groups = json.groups?.filter(({ group }) => group === 'shipping');
    await answer(route, { ...json, groups, has_more: true });
  });
  await page.goto(`${url}/#/streams/orders/groups/shipping`);
  await textOf(page.getByRole('main')).toContain('has at least 3 dead letters of this group');
  await textOf(page.getByRole('main')).toMatch(/Dead\s+3\+/);
  await follow(page, queue);
  await textOf(region(page, 'Next messages')).toContain('customer-0');

  await page.goto('about:blank');
  await page.goto(`${url}/#/queues/${queue}`);
  await textOf(region(page, 'Next messages')).toContain('customer-0');
  await act(page, 'Redrive');

  await textOf(page.getByRole('status')).toContain('Moved 33 messages');
  await textOf(region(page, 'Next messages')).toContain('No messages are waiting.');
  await page.unrouteAll({ behavior: 'wait' });
});

test('S30 S31: a queue shows its waiting jobs by error, and warns of those that it would drop', async ({
  page,
  url,
  varve,
}) => {
  const jobs = varve.queue('jobs');
  await jobs.declare({ maxAttempts: 2, backoff: { base: '1h', cap: '1h' } });
  await jobs.publish([{ text: 'a' }, { text: 'b' }, { text: 'c' }]);
  const claim = await jobs.receive();
  await claim.nack(claim.messages.slice(0, 2), { errorType: '<b>Timeout</b>' });
  await claim.nack(claim.messages.slice(2), { errorType: 'TypeError' });
  await page.goto(`${url}/#/queues/jobs`);
  const waiting = region(page, 'Waiting for a retry');
  await textOf(waiting).toMatch(/<b>Timeout<\/b>\s+2\s.*TypeError\s+1\s/s);
  await audit(page, 'waiting-jobs');

  await press(waiting, 'Retry these now');
  await textOf(page.getByRole('dialog')).toMatch(/2 are on their last attempt.*would be dead/);
  await press(page.getByRole('dialog'), 'Retry these now');

  const dueOffsets = async () => (await jobs.get({ max: 9 })).map(({ offset }) => offset);
  await expect.poll(dueOffsets).toEqual([0, 1]);
  // They are listed until they succeed.
  await (await jobs.receive()).ack();
  await textOf(waiting).not.toContain('Timeout');
});

test('S30: a long retry shows its progress, and Back stops it', async ({ page, url, varve }) => {
  await breakBilling(varve, 'orders', 10);
  const { promise: isClosed, resolve: close } = Promise.withResolvers<void>();
  let requests = 0;
  await page.route('**/retry', async (route) => {
    if (route.request().postDataJSON().dry_run) return await route.continue();
    if (++requests === 2) await isClosed;
    await answer(route, { retried: 2, last_attempt: 0, cursor: '0-1-9' });
  });
  await page.goto(`${url}/#/streams/orders/groups/billing`);

  await act(page, 'Retry now');
  await textOf(page.getByRole('dialog')).toContain('2 made due so far');
  await press(page.getByRole('dialog'), 'Back');
  await expect.poll(() => page.locator('dialog').count()).toBe(0);
  close();

  await textOf(page.getByRole('status')).toContain('Stopped. Made 4 waiting messages due now.');
  expect(requests).toBe(2);
});

test('the overview draws a chart only once its figure has changed', async ({
  page,
  url,
  varve,
}) => {
  await varve.stream('orders').publish({ text: 'a' }, { create: true });
  await page.goto(url);
  await textOf(page.locator('figure.size strong')).toMatch(/\d B/);
  expect(await page.locator('.plot').count()).toBe(0);
  await audit(page, 'new-overview');

  await expect
    .poll(async () => {
      await varve.stream('orders').publish({ text: 'b' });
      return await page.locator('figure.size canvas').count();
    })
    .toBe(1);
  expect(await page.locator('figure.lag .plot').count()).toBe(0);
  await audit(page, 'changing-overview');
});

test('MO10: a figure of the overview stays on one line', async ({ page, url, varve }) => {
  await varve.queue('jobs').declare();
  await page.setViewportSize({ width: 1440, height: 800 });
  await page.goto(url);
  const figure = page.locator('figure.acks strong');

  const lines = await figure.evaluate((element) => {
    const text = element.appendChild(new Text('1,230.7'));
    const range = new Range();
    range.selectNode(text);
    return range.getClientRects().length;
  });

  expect(lines).toBe(1);
});
