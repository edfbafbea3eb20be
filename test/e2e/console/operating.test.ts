/** What an operator sees before a change, and the changes to offsets and delayed messages. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { sign, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { act, audit, press, region, test, textOf } from './browser.ts';

test('the header and a dialog name the service, also through varve console', async ({
  page,
  url,
  varve,
}) => {
  await varve.stream('orders').publish({ text: 'a' }, { create: true });
  const login = url.replace('//', '//guest:guest@');
  const proxy = spawn(process.execPath, ['lib/cli/varve.ts', 'console', '--json', '--url', login]);
  onTestFinished(() => void proxy.kill());

  for (const address of [`${url}/`, JSON.parse(await once(proxy.stdout, 'data')).url]) {
    await page.goto(`${address}#/streams/orders/settings`);
    await textOf(page.getByRole('banner')).toContain(`Connected to ${url}\n`);
    await press(page, 'Purge');
    await textOf(page.getByRole('dialog')).toContain(`On ${url}\n`);
  }
});

test('rewinds a consumer, and refuses an offset past the end', async ({ page, url, varve }) => {
  await varve.stream('orders').publish([{ text: 'a' }, { text: 'b' }], { create: true });
  const consumer = varve.consumer({ stream: 'orders', name: 'audit' });
  await consumer.ack(1);
  await page.goto(`${url}/#/streams/orders/readers`);

  await act(page, 'Seek', { 'Offset or time': 'first' });
  await textOf(page.locator('.toast')).toBe('Moved audit to offset 0.');
  await textOf(region(page, 'Consumers')).toMatch(/audit\s+0\s+2/);
  await audit(page, 'consumers');

  await act(page, 'Seek', { 'Offset or time': '99' });
  await textOf(page.getByRole('alert')).toContain('99');
  expect(await consumer.get()).toBe(0);
});

test('shows the key and body of a delayed message before it is cancelled', async ({
  page,
  url,
  varve,
}) => {
  await varve.stream('orders').declare();
  await varve.stream('orders').publish([
    { key: 'ada', text: '<b>remind</b>', delayMs: 3_600_000 },
    { key: 'bob', text: 'later', delayMs: 7_200_000 },
  ]);
  await page.goto(`${url}/#/delayed`);

  await press(page, 'Cancel message');
  await textOf(page.getByRole('dialog')).toMatch(/Key\s+ada.*<b>remind<\/b>/s);
  await audit(page, 'cancel-delayed');
  await press(page.getByRole('dialog'), 'Cancel message');

  await expect.poll(() => page.locator('.lane span').count()).toBe(1);
  const [left] = await Array.fromAsync(varve.delayed.list());
  expect(await varve.delayed.getMessage(left.id)).toMatchObject({ key: 'bob' });
});

test("L23 L24: shows a queue's delayed messages, and cancels those that a filter selects", async ({
  page,
  url,
  varve,
}) => {
  const year = new Date().getFullYear() + 2;
  const mailing = Array(40).fill({ text: 'm', deliverAt: `${year}-06-01T00:00:00Z` });
  await varve.queue('mail').declare();
  await varve.queue('mail').publish([{ text: 'older', delay: '1h' }, ...mailing]);
  const paths = [];
  page.on('request', (request) => paths.push(new URL(request.url()).pathname));
  const requestsTo = (path) => paths.filter((one) => one === path).length;
  await page.goto(`${url}/#/queues/mail`);

  await textOf(page.locator('main')).toMatch(/Delayed messages: 41, next due \d{4}-/);
  await expect.poll(() => requestsTo('/v1/queues/mail'), { timeout: 30_000 }).toBeGreaterThan(1);
  expect(requestsTo('/v1/delayed-selection')).toBe(1);
  await press(page, 'Purge');
  await textOf(page.getByRole('dialog')).toMatch(/41 delayed messages will still arrive/);
  await press(page, 'Back');

  await page.getByRole('link', { name: 'Delayed messages' }).click();
  await page.getByLabel('Due from').fill(`${year}-01-01 09:00`);
  await press(page, 'Apply');
  await textOf(region(page, 'In delivery order')).not.toMatch(/in \d+ min/);
  await audit(page, 'delayed-selection');
  await press(page, 'Cancel all selected');
  await textOf(page.getByRole('dialog')).toMatch(/on every page \(40\)/);
  await press(page.getByRole('dialog'), 'Cancel all selected');
  await textOf(page.getByRole('status')).toBe('Cancelled 40 messages; 0 already being delivered.');
  expect(await varve.delayed.count({ queue: 'mail' })).toBe(1);

  await page.goto(`${url}/#/delayed?queue=mial`);
  await textOf(page.locator('main')).toMatch(/queue "mial" does not exist/);
});

test('finds text that was published with JSON escapes', async ({ page, url, varve }) => {
  const bodies = {
    escaped: String.raw`{"name": "M\u00DCller \ud83d\ude00 a\/b"}`,
    backslash: String.raw`{"name": "M\\u00fcller \ud83d\ude00 a\/b"}`,
  };
  await varve.stream('people').publish(
    Object.entries(bodies).map(([key, text]) => ({ key, text, contentType: 'application/json' })),
    { create: true },
  );

  await page.goto(`${url}/#/streams/people?text=${encodeURIComponent('müller 😀 a/b')}`);

  await textOf(page.getByRole('table')).toContain('escaped');
  await textOf(page.getByRole('table')).not.toContain('backslash');
});

test('A19: the overview shows a held group of a super stream whose partitions are not readable', async ({
  page,
}) => {
  await using server = await startServer({ env: TOKEN_SETTINGS });
  const { url } = server;
  const owner = connect({ url, token: await sign({ scope: 'configure:*/* write:*/* read:*/*' }) });
  await owner.superStream('clicks').declare({ partitions: 2 });
  await owner.superStream('clicks').publish({ key: 'ada', text: 'a' });
  const group = owner.group({ superStream: 'clicks', name: 'count' });
  await group.declare({ ordering: 'key', onFailure: 'hold' });
  const claim = await group.receive({ member: 'm' });
  await claim.nack(claim.messages, { terminal: true });

  await page.goto(url);
  await page.getByLabel('Token').fill(await sign({ scope: 'read:*/clicks' }));
  await press(page, 'Sign in');
  await textOf(page.locator('main')).toMatch(/Needs attention.*clicks \/ count.*held/s);
});

test('L34: cancels only the selection that the filter shows', async ({ page, url, varve }) => {
  const march = `${new Date().getFullYear() + 2}-03`;
  await varve.queue('mail').declare();
  await varve
    .queue('mail')
    .publish([4, 5, 6].map((day) => ({ text: 'm', deliverAt: `${march}-0${day}T12:00Z` })));
  const canCancel = () =>
    expect.poll(() => page.getByRole('button', { name: 'Cancel all selected' }).isEnabled());
  await page.goto(`${url}/#/delayed?queue=mail`);
  await page.getByLabel('Due from').fill(`${march}-05`);
  await press(page, 'Apply');
  await canCancel().toBe(true);

  await page.getByLabel('Due until').fill(`${march}-06`);
  await canCancel().toBe(false);
  // The typed time outlasts the change of the URL.
  await page.goBack();
  await expect.poll(() => page.getByLabel('Due from').inputValue()).toBe('');
  await canCancel().toBe(false);

  await page.getByLabel('Due from').fill(`${march}-05`);
  await press(page, 'Apply');
  await press(page, 'Cancel all selected');
  await textOf(page.getByRole('dialog')).toContain(
    `Due from ${march}-05 00:00+01:00. Due until ${march}-06 00:00+01:00.`,
  );
  await press(page.getByRole('dialog'), 'Cancel all selected');
  await textOf(page.getByRole('status')).toMatch(/^Cancelled 1 message;/);
  expect(await varve.delayed.count({ queue: 'mail' })).toBe(2);
});

test('an open dialog does not pass to another message', async ({ page, url, varve }) => {
  await varve.queue('mail').declare();
  await varve.queue('mail').publish([{ text: 'a' }, { text: 'b' }]);
  for (const at of [0, 1]) await page.goto(`${url}/#/queues/mail/messages?at=${at}`);
  await press(region(page, 'Message 1'), 'Discard message');
  await page.getByRole('dialog').waitFor();
  await page.goBack();

  await expect.poll(() => page.getByRole('dialog').count()).toBe(0);
});
