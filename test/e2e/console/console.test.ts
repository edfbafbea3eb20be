/** The console's tasks, in Chromium against a real server. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished } from 'vitest';
import { startServer } from '../../../lib/testing/start-server.ts';
import { runCli } from '../../support/cli.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { act, answer, audit, follow, press, region, test, textOf } from './browser.ts';

const MARKUP = '<img src=x>"a/b?#%';
const orders = (length) =>
  Array.from({ length }, (_, n) => ({
    json: { order: n, total: 12.5 },
    key: `customer-${n % 7}`,
    headers: { region: n === 3 ? 'eu' : 'us' },
  }));
const rows = (scope) => scope.locator('tbody tr');

/** Fails each message twice, which makes it dead. */
async function failAll(group) {
  await group.declare({ maxAttempts: 2, backoff: { base: '1ms', cap: '1ms' } });
  for (const reason of ['gateway timeout', 'card declined']) {
    const claim = await group.receive({ member: 'worker-1', waitSeconds: 20 });
    await claim.nack(claim.messages, { reason });
  }
}

test('an empty server shows how to publish, and names and content stay text', async ({
  page,
  url,
  varve,
}) => {
  await page.goto(url);
  await textOf(region(page, 'Publish your first message')).toContain(
    `curl '${url}/v1/streams/hello`,
  );
  await audit(page, 'empty');

  await act(page, 'Publish', {
    Destination: MARKUP,
    Body: MARKUP,
    Key: MARKUP,
    Headers: '{"<img>": "<img>"}',
  });
  await follow(page, '0');
  await page.reload();
  await textOf(page.locator('h1')).toBe(MARKUP);
  await textOf(region(page, 'Message 0')).toContain('"<img>": "<img>"');
  expect(await page.locator('img').count()).toBe(0);

  await follow(page, 'Settings');
  // By keyboard, the dialog's default is to go back.
  await page.getByRole('button', { name: 'Delete' }).press('Enter');
  await page.getByRole('dialog').waitFor();
  await page.keyboard.press('Enter');
  await textOf(page.locator(':focus')).toBe('Delete');
  expect((await varve.stream(MARKUP).describe()).messages).toBe(1);
  await act(page, 'Delete');
  await region(page, 'Publish your first message').waitFor();
});

test('is it healthy: a stream with failures comes first, even from another page', async ({
  page,
  url,
  varve,
}) => {
  await Promise.all(Array.from({ length: 26 }, (_, n) => varve.stream(`app-${10 + n}`).declare()));
  await varve.stream('orders').publish(orders(3), { create: true });
  await failAll(varve.group({ stream: 'orders', name: 'billing' }));

  await page.goto(url);
  await textOf(region(page, 'Needs attention')).toMatch(/orders \/ billing\s+3 dead messages/);
  await textOf(rows(region(page, 'Streams')).first()).toMatch(/^orders\s+failing/);
  await varve.stream('orders').publish(orders(40));
  await textOf(page.locator('figure.lag strong')).toBe('40');
  const endOfText = (locator) =>
    locator.first().evaluate((element) => {
      const range = element.ownerDocument.createRange();
      range.selectNode(element.firstChild);
      return range.getBoundingClientRect().right;
    });
  expect(await endOfText(page.locator('.trend.size'))).toBeCloseTo(
    await endOfText(page.getByRole('columnheader', { name: 'Size' })),
    0,
  );
  await audit(page, 'overview');

  await follow(page, 'Next page');
  await textOf(region(page, 'Streams')).toContain('app-35');
  await page.getByLabel('Name starts with').fill('app-3');
  await press(page, 'Search');
  await expect.poll(() => rows(page).count()).toBe(6);
});

test('what is in this stream: tail, pause, jump, filter and publish', async ({
  page,
  url,
  varve,
}) => {
  const stream = varve.stream('orders');
  await stream.publish(orders(5), { create: true });
  await page.goto(`${url}/#/streams/orders`);
  const top = rows(page).first().getByRole('link').first();
  await textOf(top).toBe('4');
  await stream.publish(orders(5_000));
  await textOf(top).toBe('5004');
  expect(await rows(page).count()).toBe(50);

  await press(page, 'Pause');
  await act(page, 'Publish', { Body: '{"id":' });
  await textOf(page.getByRole('alert')).toContain('not valid JSON');
  await audit(page, 'publish');
  await page.getByLabel('Body', { exact: true }).fill('{"id":12345678901234567890}');
  await press(page.getByRole('dialog'), 'Publish');
  await textOf(page.locator('.stats')).toContain('5,006');
  await textOf(top).toBe('5004');
  await press(page, 'Resume');
  await follow(page, '5005');
  await textOf(page.locator('pre')).toBe('{\n  "id": 12345678901234567890\n}');
  await audit(page, 'stream');

  for (const [from, filter, first] of [
    ['1,200', '', '1200'],
    ['2020-01-31 09:00', '', '0'],
    ['first', 'region=eu', '3'],
    ['', 'region=eu', '8'],
    ['first', 'key=customer-2', '2'],
  ]) {
    await page.getByLabel('Jump to').fill(from);
    await page.getByLabel('Filter').fill(filter);
    await press(page, 'Apply');
    await textOf(top).toBe(first);
  }
});

test('a stream shows its last restore and its deletion', async ({ page, url, varve }) => {
  await varve.stream('chat').declare({ deleteAfter: '30D' });
  await page.route(/\/v1\/streams\/chat(\?|$)/, async (route) => {
    const info = await varve.stream('chat').describe();
    await answer(route, { ...info, restores: [{ at: 1, next: 17 }] });
  });

  await page.goto(`${url}/#/streams/chat/storage`);
  await textOf(region(page, 'Retention')).toMatch(/Deletion: after \w+ without a publish/);
  await textOf(page.locator('main')).toMatch(/Restored to offset\s+17/i);
});

test('what is in this stream: segments to scale, and who holds retention', async ({
  page,
  url,
  varve,
}) => {
  const stream = varve.stream('orders');
  await stream.declare({ segmentMaxBytes: 4_096, maxLength: 10 });
  await varve.group({ stream: 'orders', name: 'billing' }).declare();
  for (const length of [100, 300, 200]) await stream.publish(orders(length));
  await varve.consumer({ stream: 'orders', name: 'audit' }).set(450);

  await page.goto(`${url}/#/streams/orders/storage`);
  await textOf(region(page, 'Retention')).toMatch(
    /billing at 0 holds retention at 0\s+Consumer audit at 450/,
  );
  const shares = await page
    .locator('.segments div')
    .evaluateAll((all) =>
      all.map((one) =>
        Math.round((600 * one.getBoundingClientRect().width) / one.parentNode.clientWidth),
      ),
    );
  expect(shares).toEqual(await Array.fromAsync(stream.segments(), ({ messages }) => messages));
  await audit(page, 'storage');
  await follow(page, 'Readers');
  await textOf(region(page, 'Groups')).toContain('no workers');
  await audit(page, 'readers');
});

test('why did this message fail: history, redrive and seek', async ({ page, url, varve }) => {
  await varve.stream('orders').publish(orders(3), { create: true });
  const group = varve.group({ stream: 'orders', name: 'billing' });
  await failAll(group);

  await page.goto(url);
  await follow(page, 'orders / billing');
  await textOf(region(page, 'Members')).toContain('worker-1');
  await follow(page, '1');
  await textOf(region(page, 'Message 1')).toMatch(/gateway timeout.*card declined.*"order": 1/s);
  await textOf(region(page, 'Message 1')).toMatch(
    /In each group.*billing\s*dead\s*attempt 2; card declined/s,
  );
  await audit(page, 'group');

  await act(page, 'Redrive message');
  await expect.poll(() => group.describe()).toMatchObject({ dead: 2, ready: 1 });
  await follow(page, '0');
  await act(page, 'Discard message');
  await expect.poll(() => group.describe()).toMatchObject({ dead: 1, ready: 1 });
  await press(page, 'Discard');
  await page.getByLabel('Only with this reason').fill('another');
  await textOf(page.getByRole('dialog')).toContain('No dead message is selected. The reason must');
  await press(page, 'Back');
  await act(page, 'Redrive');
  await follow(page, 'Retrying');
  await expect.poll(() => rows(region(page, 'Messages')).count()).toBe(2);
  await act(page, 'Seek', { 'Offset or time': '2' });
  await expect.poll(() => group.info()).toMatchObject({ committed: 2 });
});

test('why did this job fail: a dead letter with its error, and its way back', async ({
  page,
  url,
  varve,
}) => {
  const [jobs, failed] = [varve.queue('resize'), varve.queue('failed')];
  await failed.declare();
  await jobs.declare({ deadLetterExchange: '', deadLetterRoutingKey: 'failed' });
  await jobs.publish([{ text: 'a.png' }]);
  const claim = await jobs.receive();
  await claim.nack(claim.messages, { terminal: true, reason: 'not an image' });

  await page.goto(`${url}/#/queues/failed/messages?at=0`);
  await textOf(region(page, 'Message 0')).toContain('not an image');
  await audit(page, 'dead-letter');
  await act(page, 'Redrive message');
  await textOf(page.getByRole('status')).toBe('Moved 1 message to resize (1).');
  const again = await jobs.receive();
  await again.nack(again.messages, { terminal: true });
  await act(page, 'Redrive');
  await expect.poll(async () => (await jobs.get())[0]?.text()).toBe('a.png');
});

test('a group’s dead letters: page past 1,000, discard one and return the others', async ({
  page,
  url,
  varve,
}) => {
  await varve.queue('unpaid').declare();
  await varve.stream('bills').publish(orders(1_003), { create: true });
  const group = varve.group({ stream: 'bills', name: 'billing' });
  await group.declare({ deadLetterExchange: '', deadLetterRoutingKey: 'unpaid' });
  for (const max of [1_000, 3]) {
    const claim = await group.receive({ max });
    await claim.nack(claim.messages, { terminal: true, reason: 'declined' });
  }

  await page.goto(`${url}/#/queues/unpaid/messages?after=975`);
  await follow(page, 'Continue by offset');
  await follow(page, '1002');
  await act(page, 'Discard message');
  await follow(page, '1001');
  await act(page, 'Redrive message');
  await act(page, 'Redrive', { 'Dead letters of groups': 'skip' });
  await textOf(page.getByRole('status')).toContain('Left 1,001: the message died in a group');
  await act(page, 'Redrive these');
  await expect.poll(() => group.describe()).toMatchObject({ ready: 1_002 });
});

test('DL16: a dead letter that cannot return to its group goes to another queue', async ({
  page,
  url,
  varve,
}) => {
  await varve.queue('unpaid').declare();
  await varve.stream('bills').publish(orders(1), { create: true });
  const group = varve.group({ stream: 'bills', name: 'billing' });
  await group.declare({ deadLetterExchange: '', deadLetterRoutingKey: 'unpaid' });
  const claim = await group.receive();
  await claim.nack(claim.messages, { terminal: true, reason: 'declined' });
  const steps =
    'to handle it, create a queue with the same push target or worker, and redrive to it with Redrive, “To this queue”.';
  await page.goto(`${url}/#/queues/unpaid/messages`);

  await varve.stream('bills').purge();
  await act(page, 'Redrive these');
  await textOf(page.getByRole('status')).toContain(`has the original; it stays here; ${steps}`);
  await group.delete();
  await act(page, 'Redrive these');
  await textOf(page.getByRole('status')).toContain(`no longer exists; it stays here; ${steps}`);

  await varve.queue('billing-again').declare();
  await act(page, 'Redrive', { 'To this queue': 'billing-again' });
  await expect.poll(() => varve.queue('billing-again').describe()).toMatchObject({ ready: 1 });
});

test('why did this message fail: in a partition of a super stream', async ({
  page,
  url,
  varve,
}) => {
  await varve.superStream('clicks').declare({ partitions: 2 });
  const { partitions } = await varve.superStream('clicks').describe();
  await varve.stream(partitions[1].stream).publish({ text: 'a click' });
  await failAll(varve.group({ superStream: 'clicks', name: 'counter' }));

  await page.goto(`${url}/#/super-streams`);
  await audit(page, 'super-streams');
  await follow(page, 'clicks');
  await textOf(region(page, 'Groups')).toContain('1 dead message');
  await audit(page, 'super-stream');
  await follow(page, 'counter');
  await follow(page, '1-0');
  await textOf(region(page, 'Message 1-0')).toMatch(/card declined.*a click/s);
});

test('where will this message go: routes and delays', async ({ page, url, varve }) => {
  for (const name of ['orders', 'refunds', 'unmatched']) await varve.stream(name).declare();
  const [events, fallback] = [varve.exchange('events'), varve.exchange('fallback')];
  await fallback.declare({ type: 'fanout' });
  await fallback.bind({ destination: 'unmatched' });
  await events.declare({ type: 'topic', alternateExchange: 'fallback' });
  await events.bind({ destination: 'orders', routingKey: 'order.*' });
  await events.bind({ destination: 'refunds', routingKey: '#.refunded' });

  await page.goto(`${url}/#/exchanges`);
  await textOf(region(page, 'Routes')).toMatch(
    /order\.\*\s+orders.*if nothing matches\s+fallback.*unmatched/s,
  );
  await audit(page, 'exchanges');
  await follow(page, 'events');
  await act(page, 'Publish', { 'Routing key': 'order.refunded' });
  await textOf(page.getByRole('status')).toBe('Routed to orders (stored), refunds (stored).');
  await audit(page, 'exchange');

  await varve
    .stream('refunds')
    .publish([1, 2, 6].map((hours) => ({ json: { hours }, delayMs: hours * 3_600_000 })));
  await follow(page, 'orders');
  await textOf(page.locator('h1')).toBe('orders');
  await act(page, 'Publish', { Body: '[12345678901234567890]', 'Delay in seconds': '1800' });
  await follow(page, 'Delayed');
  await rows(region(page, 'In delivery order')).getByRole('link').first().click();
  await textOf(region(page, 'Message')).toMatch(/Body\s+\[\s+12345678901234567890\s+\]/);
  await audit(page, 'delayed');
  await act(page, 'Cancel message');
  await expect.poll(() => page.locator('.lane span').count()).toBe(3);
  expect(await varve.delayed.count({ stream: 'orders' })).toBe(0);
});

test('where will this message go: a queue whose policy dead-letters it', async ({
  page,
  url,
  varve,
}) => {
  const definition = { 'max-length': 2, 'dead-letter-exchange': 'failed' };
  await varve.policy('limits').set({ pattern: '^jobs', applyTo: 'queues', definition });
  for (const name of ['jobs', 'parked']) await varve.queue(name).declare();
  await varve.exchange('failed').declare({ type: 'fanout' });
  await varve.exchange('failed').bind({ destination: 'parked', destinationType: 'queue' });
  await varve.queue('jobs').publish(orders(2));

  await page.goto(url);
  await textOf(region(page, 'Needs attention')).toMatch(/jobs\s+no workers/);
  await follow(page, 'jobs');
  await textOf(region(page, 'Effective settings')).toMatch(/max_length\s+2\s+Policy limits/);
  await audit(page, 'queue');
  await act(page, 'Publish', { Body: 'one too many' });
  await follow(page, 'Policy limits');
  await textOf(page.locator('main')).toContain('dead-letter-exchange: failed');
  await audit(page, 'policies');

  await expect.poll(() => varve.queue('parked').describe()).toMatchObject({ ready: 1 });
  await follow(page, 'Exchanges');
  await follow(page, 'parked queue');
  await follow(page, 'Messages');
  await follow(page, '0');
  await textOf(region(page, 'Message 0')).toContain('"reason": "maxlen"');
  await textOf(page.getByRole('list', { name: 'Failures' })).toContain('maxlen in jobs');
  await audit(page, 'queue-messages');
  expect(await varve.queue('parked').describe()).toMatchObject({ ready: 1 });
});

test('a hidden tab closes its tail and sends no requests', async ({ page, url, varve }) => {
  await varve.stream('orders').publish(orders(1), { create: true });
  const open = new Set();
  page.on('request', (request) => open.add(request));
  for (const end of ['requestfinished', 'requestfailed'])
    page.on(end, (request) => open.delete(request));
  const setHidden = (value) =>
    page.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true });
    document.dispatchEvent(new Event('visibilitychange'))`);
  await page.clock.install();
  await page.goto(`${url}/#/streams/orders`);
  await expect
    .poll(() => [...open].map((request) => request.headers().accept))
    .toContain('text/event-stream');

  await setHidden(true);
  await expect.poll(() => open.size).toBe(0);
  await page.evaluate(
    'const send = fetch; window.fetch = (...all) => (sent++, send(...all)); window.sent = 0',
  );
  await varve.stream('orders').publish({ text: 'meanwhile' });
  await page.clock.runFor(60_000);
  expect(await page.evaluate('sent')).toBe(0);

  await setHidden(false);
  await textOf(rows(page).first()).toContain('meanwhile');
});

test('signs in with a password, until the user is removed', async ({ page }) => {
  using folder = temporaryFolder();
  const env = { VARVE_USERS: `${folder.path}/users.json` };
  const scopes = '--scope read:*/* --scope write:*/* --scope configure:*/*';
  await runCli(`users add ada ${scopes} --password-stdin`, { env, input: 'pässword' });
  await using server = await startServer({ env });

  await page.goto(`${server.url}/#/streams/hello`);
  await page.getByLabel('User name').fill('ada');
  await page.getByLabel('Password').fill('wrong');
  await press(page, 'Sign in');
  await textOf(page.getByRole('alert')).toContain('password is wrong');
  await audit(page, 'sign-in-password');
  await runCli(`publish hello --create first --url ${server.url}`, {
    env: { VARVE_USERNAME: 'ada', VARVE_PASSWORD: 'pässword' },
  });
  await page.getByLabel('Password').fill('pässword');
  await press(page, 'Sign in');
  await act(page, 'Publish', { Body: 'with a password' });
  await textOf(region(page, 'Latest messages')).toContain('with a password');
  await runCli('users rm ada', { env });
  await page.getByText('Your password is no longer accepted').waitFor();
});

test('signs in with a token, or gets it from varve console', async ({ page }) => {
  using keys = temporaryFolder();
  const cli = async (line) => (await runCli(line, { env: { VARVE_KEYS: keys.path } })).out;
  await using server = await startServer({ env: JSON.parse(await cli('token keygen --json')) });
  const reader = await cli('token create --subject reader --scope read:*/*');
  const admin = await cli(
    'token create --subject admin --scope read:*/* --scope write:*/* --scope configure:*/*',
  );

  const proxy = spawn(process.execPath, [
    'lib/cli/varve.ts',
    'console',
    '--json',
    '--url',
    server.url,
    '--token',
    admin,
  ]);
  onTestFinished(() => void proxy.kill());
  await page.goto(JSON.parse(await once(proxy.stdout, 'data')).url);
  await act(page, 'Publish', { Body: 'through the proxy' });
  await textOf(region(page, 'Latest messages')).toContain('through the proxy');

  await page.goto(`${server.url}/#/streams/hello`);
  await page.getByLabel('Token').fill('wrong');
  await press(page, 'Sign in');
  await textOf(page.getByRole('alert')).toContain('token');
  await audit(page, 'sign-in');
  await page.getByLabel('Token').fill(reader);
  await press(page, 'Sign in');
  await textOf(region(page, 'Latest messages')).toContain('through the proxy');
  await follow(page, 'Settings');
  await region(page, 'Effective settings').waitFor();
  expect(await page.locator('main button').count()).toBe(0);
  await press(page, 'Sign out');
  await page.getByLabel('Token').waitFor();
});

test('why is nothing pushed: the state and last error of a target, with pause and resume', async ({
  page,
  url,
  varve,
}) => {
  let status = 503;
  await using receiver = createServer((_, response) =>
    response.writeHead(status, { 'retry-after': '600' }).end(),
  ).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  const hook = `http://127.0.0.1:${receiver.address().port}/hook`;
  await varve.stream('orders').publish(orders(3), { create: true });
  const group = varve.group({ stream: 'orders', name: 'billing' });
  await group.declare();
  await group.push.set({ url: `${hook}?token=hush`, rate: { calls: 100 } });
  await varve.queue('emails').declare();
  await varve.queue('emails').push.set({ url: hook, format: 'batch', paused: true });
  const card = region(page, 'Push');

  await page.goto(url);
  await textOf(region(page, 'Needs attention')).toMatch(/orders \/ billing\s+target unavailable\n/);
  await follow(page, 'orders / billing');
  await textOf(card).toMatch(/unavailable.*hook\?….*http_503 at .*Next attempt/s);
  await audit(page, 'push-group');
  await act(page, 'Pause');
  await textOf(card).toContain('paused');
  status = 200;
  await act(page, 'Resume');
  await expect.poll(async () => (await group.info()).committed).toBe(3);

  await page.goto(`${url}/#/queues/emails`);
  await textOf(card).toMatch(/paused.*automatic batch size/s);
  await audit(page, 'push-queue');
});
