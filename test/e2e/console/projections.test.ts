/** A projection's progress and holds, and the history of a key. */
import { expect } from 'vitest';
import { act, audit, follow, press, region, test, textOf } from './browser.ts';

const events = (length, key) =>
  Array.from({ length }, (_, cents) => ({ key, json: { cents }, headers: { type: 'Deposited' } }));

test('S25: a rebuild shows its progress, and the message that holds it', async ({
  page,
  url,
  varve,
}) => {
  const stream = varve.stream('accounts');
  await stream.publish(events(1_000, ' <ada>'), { create: true });
  await stream.publish(events(10_000, 'bob'));
  const group = stream.group('balances');
  const progress = region(page, 'Progress');
  await page.goto(`${url}/#/streams/accounts/readers`);
  await act(page, 'Create group', { Name: 'balances', Ordering: 'stream', 'On failure': 'hold' });
  await textOf(progress).toContain('0 of 11,000');
  await textOf(progress).toMatch(/Per second\s+0/);
  await (await group.receive({ member: 'm', max: 900, keepsOrder: true })).ack();
  await textOf(progress).toMatch(/catching up.*900 of 11,000.*Time left\s+\d/s);
  await audit(page, 'rebuild');

  const claim = await group.receive({ member: 'm' });
  const errorType = 'InvalidPayload';
  await claim.nack(claim.messages, { terminal: true, reason: 'unknown type', errorType });
  await textOf(progress).toMatch(/offset 900, key " <ada>": .*unknown type.*State\s+held.*900 of/s);
  expect(await progress.textContent()).toContain('Per second0Time');
  await follow(page, 'this message');
  await textOf(region(page, 'Messages')).toContain('<ada>');
  await audit(page, 'held');

  await follow(progress, '" <ada>"');
  await follow(page, 'History in the stream');
  await textOf(region(page, 'Messages from first')).toMatch(
    /<ada>\s+type=Deposited\s+\{"cents":0\}/,
  );
  await follow(page, 'Go live');
  await textOf(region(page, 'Latest messages')).toContain('the last 10,000 of 11,000');
  await follow(page, 'Settings');
  await press(page, 'Purge');
  await textOf(page.getByRole('dialog')).toContain('11,000 messages');
  await press(page, 'Back');

  await follow(page, 'Group balances');
  await act(page, 'Seek', { 'Offset or time': '99999' });
  await textOf(page.getByRole('status')).toContain('Warning:');
  await textOf(progress).toContain('up to date');
});

test('a super stream has a size and messages', async ({ page, url, varve }) => {
  await varve.superStream('clicks').declare({ partitions: 2 });
  await varve.stream('clicks-1').publish(events(2, 'ada'));
  const { bytes } = await varve.stream('clicks-1').describe();
  await page.goto(url);
  await textOf(page.locator('figure.size strong')).toBe(`${bytes} B`);
  await follow(page, 'clicks');
  await follow(page, 'Messages');
  await page.getByLabel('Partition to show').selectOption('clicks-1');
  await expect.poll(() => page.getByRole('link', { name: 'ada' }).count()).toBe(2);
  await audit(page, 'super-stream-messages');
});

test('a trimmed stream shows warnings, headers and the retained progress', async ({
  page,
  url,
  varve,
}) => {
  const stream = varve.stream('trimmed');
  const headers = { tenant: 'northern-branch', source: 'mobile', type: 'Opened' };
  await stream.publish(
    events(100, 'ada').map((one) => ({ ...one, headers })),
    { create: true },
  );
  await stream.trim(80);
  await stream.group('g').declare();
  await page.setViewportSize({ width: 1_360, height: 900 });
  await page.goto(`${url}/#/streams/trimmed/messages?from=1h`);
  await textOf(region(page, 'Messages from 1h')).toContain('may have been deleted');
  const cell = page.getByRole('cell', { name: 'type=Opened' }).first();
  expect(await cell.evaluate((one) => one.scrollWidth - one.clientWidth)).toBe(0);
  await audit(page, 'read-warning');
  await page.goto(`${url}/#/streams/trimmed/messages?filter={"type":[]}`);
  await textOf(region(page, 'Latest messages')).toContain('filter.type is an empty list');

  await page.goto(`${url}/#/streams/trimmed/groups/g`);
  const progress = region(page, 'Progress');
  await textOf(progress).toMatch(/Per second\s+0/);
  await act(page, 'Seek', { 'Offset or time': '85' });
  await textOf(progress).toContain('85 of 100');
  expect(await progress.textContent()).toMatch(/State\s*behind/);
  expect(await page.getByRole('progressbar').evaluate((bar) => bar.position)).toBe(0.25);
});

test('S25: the backlog includes the messages that wait behind a held key', async ({
  page,
  url,
  varve,
}) => {
  const stream = varve.stream('accounts');
  await stream.publish([...events(16, 'ada'), ...events(1, 'bob')], { create: true });
  const group = stream.group('balances');
  await group.declare({ start: 'first', ordering: 'key', onFailure: 'hold' });
  const first = await group.receive({ max: 1 });
  await first.nack(first.messages, { terminal: true });
  await (await group.receive()).ack();
  expect(await group.info()).toMatchObject({ lag: { messages: 0 }, deferred: 15 });

  await page.goto(`${url}/#/`);
  await textOf(page.locator('figure.lag')).toMatch(/^Backlog\s*15/);
  await textOf(page.locator('.trend.lag')).toBe('15');
  await page.goto(`${url}/#/streams/accounts/groups/balances`);
  await textOf(page.locator('.stats').last()).toMatch(/Backlog\s*15/);
});

test('F14: a message shows the header that a filter cannot match', async ({ page, url, varve }) => {
  const stream = varve.stream('changes');
  await stream.publish({ text: 'changed', headers: { '<b>': ['total'] } }, { create: true });
  await stream.group('payment').declare({ filter: { '<b>': 'total' } });
  await page.goto(`${url}/#/streams/changes/messages?at=0`);
  await textOf(page.locator('main')).toContain('its header "<b>" is a list, not text');
});
