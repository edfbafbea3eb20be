/** An edit changes only what its user changed, and a form shows values and errors as its user would write them. */
import { expect } from 'vitest';
import { act, follow, openPage, press, region, test, textOf } from './browser.ts';

const done = (page, text) => textOf(page.getByRole('status')).toContain(text);
const BIG = ['12345678901234567890', '12345678901234567891'];

test('CF8: editing the pattern of a policy keeps its definition', async ({ page, url, varve }) => {
  for (const [view, policy, definition] of [
    ['policies', varve.policy('keep'), { max_age: '7D', max_length: 5_000, lease: null }],
    ['policies/operator', varve.operatorPolicy('cap'), { max_length: 9, message_ttl: null }],
  ]) {
    const before = await policy.set({ pattern: '^logs', definition });
    await page.goto(`${url}/#/${view}`);
    await textOf(page.locator('tbody')).toContain(before.name);

    await act(page, 'Edit', { Pattern: '^log' });

    await expect.poll(() => policy.describe()).toMatchObject({ pattern: '^log' });
    expect((await policy.describe()).definition).toEqual(before.definition);
    await page.getByRole('dialog').waitFor({ state: 'hidden' });
  }
});

test('CF8: the time of a schedule stays unless it is edited', async ({ browser, url, varve }) => {
  await using page = await openPage(browser, 'America/New_York');
  for (const name of ['jobs', 'other']) await varve.queue(name).declare();
  const schedule = varve.schedule('once');
  const message = { text: 'a' };
  await schedule.set({ queue: 'jobs', at: Math.floor(Date.now() / 1e3) * 1e3 - 500, message });
  await expect.poll(() => schedule.describe()).toMatchObject({ state: 'finished' });
  const finished = await schedule.describe();
  await page.goto(`${url}/#/schedules`);

  await act(page, 'Edit');
  await done(page, 'Nothing was changed.');
  expect(await schedule.describe()).toEqual(finished);
  expect(await varve.queue('jobs').describe()).toMatchObject({ published: 1 });

  // This local time occurs twice.
  const at = Date.parse('2027-11-07T06:30Z');
  await schedule.set({ queue: 'jobs', at, message });
  await page.reload();
  await act(page, 'Edit', { Destination: 'other' });
  await done(page, 'Saved the schedule');
  expect(await schedule.describe()).toMatchObject({ queue: 'other', at });
});

test('CF8 GS3: a longer base raises the default cap', async ({ page, url, varve }) => {
  await page.goto(`${url}/#/queues`);
  await act(page, 'Create queue', { Name: 'jobs', 'Backoff base': '10s' });

  await act(page, 'Edit settings', { 'Backoff base': '1h' });

  await done(page, 'Saved');
  const { settings } = await varve.queue('jobs').describe();
  expect(settings).toEqual({ backoff: { base: '1h', factor: 2, cap: '1h' } });
});

test('CF8: an edit of a filter keeps the digits of its numbers', async ({ page, url, varve }) => {
  await varve.stream('orders').declare();
  const path = `${url}/v1/streams/orders/groups/billing`;
  await fetch(path, { method: 'PUT', body: `{"filter":{"id":${BIG[0]},"region":"eu"}}` });
  await page.goto(`${url}/#/streams/orders/groups/billing`);
  await press(page, 'Edit settings');
  const filter = page.getByLabel('Filter', { exact: true });

  await filter.fill((await filter.inputValue()).replace('eu', 'us'));
  await press(page.getByRole('dialog'), 'Edit settings');

  await done(page, 'Saved');
  expect(await (await fetch(path)).text()).toContain(`{"id":${BIG[0]},"region":"us"}`);
});

test('CF3: a new push target does not replace that of another tab', async ({
  page,
  url,
  varve,
}) => {
  const { push } = varve.queue('jobs');
  await varve.queue('jobs').declare();
  await page.goto(`${url}/#/queues/jobs`);
  await press(page, 'Add target');
  await page.getByLabel('Url', { exact: true }).fill(`${url}/mine`);

  await push.set({ url: `${url}/theirs`, paused: true });
  await press(page.getByRole('dialog'), 'Add target');

  await textOf(page.getByRole('dialog').getByRole('alert')).toContain('has added a target');
  expect(await push.describe()).toMatchObject({ url: `${url}/theirs` });
});

test('CF9: shows long numbers and other charsets as they are', async ({ page, url, varve }) => {
  await varve.stream('orders').declare();
  await varve.exchange('events').declare({ type: 'headers' });
  for (const id of BIG) {
    const body = `{"destination":"orders","destination_type":"stream","arguments":{"id":${id}}}`;
    await fetch(`${url}/v1/exchanges/events/bindings`, { method: 'POST', body });
  }
  const body = `{"stream":"orders","every":"1D","message":{"json":{"id":${BIG[0]}}}}`;
  await fetch(`${url}/v1/schedules/daily`, { method: 'PUT', body });
  const contentType = 'text/plain; charset=iso-8859-1';
  await varve.stream('orders').publish({ body: Buffer.from('Müller', 'latin1'), contentType });

  await page.goto(`${url}/#/exchanges/events`);
  for (const id of BIG) await textOf(region(page, 'Bindings')).toContain(`id=${id}`);
  await page.goto(`${url}/#/schedules?at=daily`);
  await textOf(region(page, 'daily')).toContain(BIG[0]);
  await page.goto(`${url}/#/streams/orders`);
  await textOf(page.locator('td.preview')).toBe('Müller');
  await act(page, 'Publish', { Body: 'Müller', 'Content type': contentType });
  await textOf(page.getByRole('dialog').getByRole('alert')).toContain('sent as UTF-8');
});

test('CF9: a form refuses a wrong value in its own words', async ({ page, url, varve }) => {
  const alert = page.getByRole('dialog').getByRole('alert');
  await varve.stream('orders').declare();
  await varve.stream('orders').group('billing').declare();
  await varve.queue('jobs').declare();
  await varve.policy('few').set({ pattern: '^jobs', definition: { 'delivery-limit': 2 } });
  await varve.exchange('events').declare({ type: 'topic' });

  await page.goto(`${url}/#/streams/orders/groups/billing`);
  await act(page, 'Seek', { 'Offset or time': '2026-02-30 10:00' });
  await textOf(alert).toContain('is not a valid time');
  await page.getByLabel('Offset or time').fill('2026-01-09 9:05');
  await press(page.getByRole('dialog'), 'Seek');
  await done(page, 'Moved');

  await page.goto(`${url}/#/queues/jobs`);
  await textOf(page.locator('h1')).toBe('jobs');
  await act(page, 'Edit settings', { 'Max attempts': '0' });
  await textOf(alert).toMatch(/^must be a whole number of at least 1/i);
  await page.getByLabel('Max attempts').fill('8');
  await press(page.getByRole('dialog'), 'Edit settings');
  await textOf(alert).toMatch(/^Max attempts 8 would have no effect.*"few" sets 3 /);

  await page.goto(`${url}/#/exchanges/events`);
  await textOf(page.locator('h1')).toBe('events');
  await act(page, 'Publish', { 'Routing key': 'a' });
  await textOf(alert).toMatch(/^Routing key "a" matches no binding.*add a binding$/);
});

test('CF9: the keyboard keeps its place', async ({ page, url, varve }) => {
  const focused = () => page.evaluate('document.activeElement.localName');
  const messages = Array.from({ length: 60 }, () => ({ text: 'a' }));
  await varve.stream('orders').publish(messages, { create: true });
  const queue = varve.queue('jobs');
  await queue.declare();
  await queue.publish({ text: 'a' });
  const claim = await queue.receive();
  await claim.nack(claim.messages, { terminal: true });

  await page.goto(`${url}/#/streams/orders`);
  await follow(page, 'Older');
  await page.getByRole('link', { name: '0', exact: true }).waitFor();
  expect(await focused()).not.toBe('body');
  await follow(page, '9');
  await expect.poll(() => page.locator(':focus').getAttribute('aria-label')).toMatch(/\b9$/);

  await page.goto(`${url}/#/queues/jobs`);
  await act(page, 'Redrive kept');
  await done(page, 'Moved 1');
  await page.getByRole('button', { name: 'Redrive kept' }).waitFor({ state: 'detached' });
  expect(await focused()).not.toBe('body');
});
