/** What a page or a dialog must show for a user to act on it. */
import { expect } from 'vitest';
import type { Client, Group, Queue } from '../../../lib/client/connect.ts';
import { act, follow, press, region, test, textOf } from './browser.ts';

const LONG_ERROR = `${'the payment service has refused this order, '.repeat(4)}because of rule 17`;

async function fail(source: Queue | Group, options = {}): Promise<void> {
  const claim = await source.receive({ member: 'm', max: 1, waitSeconds: 20 });
  await claim.nack(claim.messages, { reason: LONG_ERROR, errorType: 'Error', ...options });
}

async function withDead(varve: Client): Promise<Group> {
  await varve.stream('orders').publish({ key: 'ada', text: 'an order' }, { create: true });
  const group = varve.group({ stream: 'orders', name: 'bill' });
  await group.declare();
  await fail(group, { terminal: true });
  return group;
}

test('CF5: a failed count does not confirm a group’s redrive', async ({ page, url, varve }) => {
  await withDead(varve);
  const dialog = page.getByRole('dialog');
  await page.route(/\/discard\b/, (route) => route.abort());

  await page.goto(`${url}/#/streams/orders/groups/bill`);
  await textOf(region(page, 'Error types')).toContain(LONG_ERROR);
  await press(page, 'Redrive');
  await textOf(dialog.getByRole('alert')).toContain('unreachable');
  expect(await dialog.getByRole('button', { name: 'Redrive' }).isDisabled()).toBe(true);
});

test('MO11: the errors follow Retry now, and Add target names the worker', async ({
  page,
  url,
  varve,
}) => {
  const queue = varve.queue('jobs');
  await queue.declare({ backoff: { base: '1h' } });
  await queue.publish({ key: 'ada', text: 'a job' });
  await fail(queue);
  await page.goto(`${url}/#/queues/jobs`);
  await textOf(region(page, 'Waiting for a retry')).toContain(LONG_ERROR);

  await act(page, 'Retry now');
  await fail(queue, { errorType: 'RangeError' });
  await textOf(region(page, 'Waiting for a retry')).toContain('RangeError');

  await queue.publish({ text: 'another job' });
  await queue.receive({ member: 'm' });
  await expect
    .poll(
      async () => {
        await press(page, 'Add target');
        const text = await page.getByRole('dialog').textContent();
        await press(page.getByRole('dialog'), 'Back');
        return text;
      },
      { timeout: 30_000 },
    )
    .toContain('1 connected worker');
});

test('CF6: a delayed publish shows its due time, and is offered only where it works', async ({
  page,
  url,
  varve,
}) => {
  await varve.queue('jobs').declare();
  await varve.exchange('events').declare({ type: 'fanout' });
  await page.goto(`${url}/#/queues/jobs`);
  await act(page, 'Publish', { Body: 'a', 'Delay in seconds': '3600' });
  await textOf(page.getByRole('status')).toMatch(/^Delayed until .*\d:\d\d/);

  await page.goto(`${url}/#/exchanges/events`);
  await textOf(page.locator('h1')).toBe('events');
  await press(page, 'Publish');
  await page.getByLabel('Headers').waitFor();
  expect(await page.getByLabel('Delay in seconds').count()).toBe(0);
});

test('MO14: the details of a schedule open within the window', async ({ page, url, varve }) => {
  await varve.queue('jobs').declare();
  for (let index = 10; index < 35; index++)
    await varve.schedule(`s${index}`).set({ queue: 'jobs', every: '1D', message: { text: 'a' } });
  await page.goto(`${url}/#/schedules`);

  await follow(page, 's10');

  const top = async () => (await page.getByText('Coming times').boundingBox())?.y;
  await expect.poll(top, { timeout: 30_000 }).toBeLessThan(800);
});

test('CF4 MO11: without the service, no deletion is confirmed and no queue is healthy', async ({
  page,
  url,
  varve,
}) => {
  await varve.queue('jobs').declare();
  const dialog = page.getByRole('dialog');
  await page.goto(`${url}/#/queues/jobs`);
  await region(page, 'Remove data').waitFor();

  await page.route('**/v1/**', (route) => route.abort());
  await press(page, 'Delete');
  await textOf(dialog.getByRole('alert')).toContain('unreachable');
  expect(await dialog.getByRole('button', { name: 'Delete' }).isDisabled()).toBe(true);

  await page.unrouteAll();
  await page.goto(`${url}/#/`);
  await textOf(region(page, 'Queues')).toContain('healthy');
  await page.route('**/v1/**', (route) => route.abort());
  await textOf(region(page, 'Queues')).toContain('not checked');
});
