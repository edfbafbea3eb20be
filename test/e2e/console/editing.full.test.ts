/** Creating, changing, finding and deleting in the console, in Chromium against a real server. */
import { connectAsync } from 'mqtt';
import { expect } from 'vitest';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { accept, act, audit, follow, press, region, test, textOf } from './browser.ts';

const rows = (scope) => scope.locator('tbody tr');
const done = (page, text) => textOf(page.getByRole('status')).toContain(text);

/** The input has focus and is described by the error. */
async function rejected(page, label, text) {
  const input = page.getByRole('dialog').getByLabel(label, { exact: true });
  await expect.poll(() => input.getAttribute('aria-invalid')).toBe('true');
  await textOf(page.locator(`[id="${await input.getAttribute('aria-describedby')}"]`)).toMatch(
    text,
  );
  expect(await page.locator(':focus').getAttribute('aria-invalid')).toBe('true');
}

test('create and edit a stream, its group and a push target', async ({ page, url, varve }) => {
  await page.goto(`${url}/#/streams`);
  await act(page, 'Create stream', { Name: 'orders', 'Max age': '7D', 'Segment max age': 'soon' });
  await rejected(page, 'Segment max age', /not a duration/);
  await audit(page, 'create-stream');
  await page.getByLabel('Segment max age').fill('');
  await press(page.getByRole('dialog'), 'Create stream');
  await follow(page, 'Settings');
  await act(page, 'Edit settings', { 'Max age': '', 'Max length': '100' });
  await accept(page, 'Edit settings');
  await done(page, 'Saved');
  expect((await varve.stream('orders').describe()).settings).toEqual({ max_length: 100 });

  await follow(page, 'Readers');
  await act(page, 'Create group', { Name: 'billing', Ordering: 'key', 'Backoff base': '1s' });
  await textOf(page.locator('h1')).toBe('billing');
  const group = varve.group({ stream: 'orders', name: 'billing' });
  await act(page, 'Edit settings', { 'Backoff cap': '1h', 'Routing key globs': 'a.*, b' });
  await expect
    .poll(async () => (await group.info()).settings)
    .toMatchObject({
      ordering: 'key',
      backoff: { base: '1s', cap: '1h' },
      routing_key_globs: ['a.*', 'b'],
    });

  await act(page, 'Add target', { Url: `${url}/hook`, Paused: 'true', Authorization: 'a' });
  await textOf(region(page, 'Push')).toMatch(/paused.*whsec_/s);
  await act(page, 'Edit target', { Concurrency: '2' });
  await expect
    .poll(() => group.push.describe())
    .toMatchObject({ concurrency: 2, has_authorization: true, paused: true });
  await act(page, 'Delete target');
  await textOf(region(page, 'Push')).toContain('Add target');
  await act(page, 'Delete');
  await textOf(page.locator('h1')).toBe('orders');
  expect((await varve.stream('orders').describe()).groups).toEqual([]);
});

test('create a queue, an exchange, a binding and a policy', async ({ page, url, varve }) => {
  await varve.stream('taken').declare();
  await page.goto(`${url}/#/queues`);
  await act(page, 'Create queue', {
    Name: 'taken',
    'Max priority': '5',
    'Dead letter exchange': '""',
  });
  await rejected(page, 'Name', /is a stream/);
  await page.getByLabel('Name', { exact: true }).fill('jobs');
  await press(page.getByRole('dialog'), 'Create queue');
  await act(page, 'Edit settings', { 'Max attempts': '4' });
  await accept(page, 'Edit settings');
  await done(page, 'Saved');
  await act(page, 'Publish', { Priority: '4' });
  await done(page, 'Stored');
  expect((await varve.queue('jobs').get())[0].properties).toEqual({ priority: 4 });
  expect((await varve.queue('jobs').describe()).settings).toMatchObject({
    dead_letter_exchange: '',
    delivery_limit: 3,
  });

  await follow(page, 'Exchanges');
  await act(page, 'Create exchange', { Name: 'events', Type: 'topic' });
  await act(page, 'Bind', { 'Destination type': 'queue', Destination: 'job', 'Routing key': '10' });
  await rejected(page, 'Destination', /does not exist$/);
  await audit(page, 'bind');
  await page.getByLabel('Destination', { exact: true }).fill('jobs');
  await press(page.getByRole('dialog'), 'Bind');
  await textOf(region(page, 'Bindings')).toMatch(/jobs\s+queue\s+10/);
  await act(page, 'Delete');
  await textOf(page.locator('h1')).toBe('Exchanges');
  await expect(varve.exchange('events').describe()).rejects.toMatchObject({ status: 404 });

  await follow(page, 'Policies');
  await act(page, 'Create policy', {
    Name: 'cap',
    Pattern: '^jobs',
    'Apply to': 'queues',
    'Max length': '9',
  });
  await accept(page, 'Create policy');
  await act(page, 'Edit', { 'Message ttl': '1h' });
  await accept(page, 'Save');
  await textOf(rows(page)).toMatch(/queues.*max-length: 9.*message-ttl/s);
  await act(page, 'Create policy', { Name: 'cap', Pattern: '.' });
  await rejected(page, 'Name', /exists/);
  await press(page, 'Back');
  await act(page, 'Delete');
  await textOf(page.locator('main')).toContain('No policies found');
});

test('find a message by text, in a stream and on the pages of a queue', async ({
  page,
  url,
  varve,
}) => {
  const orders = (length, from = 0) =>
    Array.from({ length }, (_, n) => ({ json: { order: `ord-${from + n}.` } }));
  await varve.stream('orders').publish(orders(10_000), { create: true });
  await varve.stream('orders').publish(orders(50, 10_000));
  await varve.queue('jobs').declare();
  await varve.queue('jobs').publish(orders(1_010));
  const top = rows(page).first().getByRole('link').first();
  const search = async (text) => {
    await page.getByLabel('Text in').fill(text);
    await page.keyboard.press('Enter');
  };

  await page.goto(`${url}/#/streams/orders`);
  await search('ORD-7.');
  await textOf(page.locator('.split')).toMatch(/No messages match.*Searched 10,000 of 10,050/s);
  await follow(page, 'Search from the first');
  await textOf(top).toBe('7');
  await audit(page, 'search');

  await page.goto(`${url}/#/queues/jobs/messages`);
  await follow(page, 'Next page');
  await textOf(top).toBe('25');
  await search('ord-900.');
  await textOf(top).toBe('900');
  await textOf(region(page, 'Next messages')).toContain('first 1,000 of 1,010');
});

test('red means that work is not progressing', async ({ page, url, varve }) => {
  await page.clock.install();
  await page.goto(`${url}/#/super-streams`);
  await act(page, 'Create super stream', { Name: 'clicks', Partitions: '30' });
  await act(page, 'Create group', { Name: 'counter' });
  await textOf(page.locator('h1')).toBe('counter');
  await varve.superStream('clicks').publish(['a', 'b', 'c'].map((key) => ({ key, text: key })));
  await varve.queue('failed').declare();
  await varve
    .stream('orders')
    .publish([{ text: 'a' }, { text: 'b' }, { text: 'c' }], { create: true });
  const group = varve.group({ stream: 'orders', name: 'billing' });
  await group.declare({ deadLetterExchange: '', deadLetterRoutingKey: 'failed', lease: '1h' });
  const claim = await group.receive({ member: 'worker' });
  await claim.nack(claim.messages.slice(0, 1), { terminal: true });
  await expect.poll(() => varve.queue('failed').describe()).toMatchObject({ ready: 1 });

  await follow(page, 'Overview');
  await textOf(region(page, 'Queues')).toMatch(/failed\s+dead letters\s+waiting/);
  await page.clock.fastForward(120_000);
  await textOf(region(page, 'Streams')).toMatch(/clicks\s+super stream\s+stuck.*orders\s+stuck/s);
  await textOf(region(page, 'Needs attention')).toMatch(
    /orders \/ billing\s+no progress for 2 min/,
  );
  expect(await rows(region(page, 'Streams')).count()).toBe(2);
  await audit(page, 'stuck');

  await claim.ack(claim.messages.slice(1, 2));
  await textOf(region(page, 'Streams')).toMatch(/orders\s+failing/);
  await textOf(region(page, 'Queues')).toMatch(/failed\s+dead letters\s+waiting/);
});

test('plots publishes and acks, and keeps them over a reload', async ({ page, url, varve }) => {
  const queue = varve.queue('jobs');
  await queue.declare();
  await page.clock.setFixedTime(1e12);
  await page.goto(`${url}/#/queues/jobs`);
  await textOf(page.locator('figure.size strong')).toBe('0');
  await page.goto('about:blank');
  await queue.publish(Array.from({ length: 50 }, () => ({ text: 'a' })));
  await (await queue.receive({ max: 20 })).ack();

  await page.clock.setFixedTime(1e12 + 10_000);
  await page.goto(`${url}/#/queues/jobs`);

  await textOf(page.locator('figure.rate strong')).toBe('5');
  await textOf(page.locator('figure.acks strong')).toBe('2');
});

test('an offline MQTT session is healthy, and offers only what it allows', async ({ page }) => {
  using folder = temporaryFolder();
  const server = await startServerProcess({ data: folder.path, flags: ['--mqtt-port=0'] });
  await using _ = { [Symbol.asyncDispose]: () => server.end() };
  const device = await connectAsync(server.mqttUrl, {
    clientId: 'sensor',
    clean: false,
    reconnectPeriod: 0,
  });
  await device.subscribeAsync('a/#', { qos: 1 });
  await device.subscribeAsync('$share/g/jobs', { qos: 1 });
  await device.publishAsync('<b>'.repeat(99), 'x');
  await device.endAsync();

  await page.goto(`${server.url}/#/exchanges/mqtt.default`);
  await textOf(region(page, 'Bindings')).toContain('MQTT subscribers');
  await act(page, 'Publish', { 'Routing key': 'a.b', Body: 'on' });
  await done(page, '(stored)');
  await page.goto(`${server.url}/#/queues/mqtt.sensor`);
  await textOf(page.locator('main')).toMatch(/MQTT session.*healthy\s+Ready\s+1.*Purge\s+Delete/s);
  await audit(page, 'mqtt');

  await page.goto(`${server.url}/#/`);
  await textOf(region(page, 'Needs attention')).toMatch(/mqtt\.default.*1 kept message/s);
  await audit(page, 'mqtt-kept');
  await follow(page, 'mqtt-share.g/jobs');
  await textOf(page.locator('main')).toMatch(/MQTT group.*healthy.*Ready/s);
});

test('create, pause and delete a schedule', async ({ page, url, varve }) => {
  await varve.queue('jobs').declare();
  await page.goto(`${url}/#/schedules`);
  await act(page, 'Create schedule', {
    Name: '<b>nightly',
    Destination: 'jobs',
    Cron: '30 25 * * *',
  });
  await rejected(page, 'Cron', /hour/);
  await page.getByLabel('Cron', { exact: true }).fill('30 2 * * *');
  await press(page.getByRole('dialog'), 'Create schedule');
  await follow(page, '<b>nightly');
  await varve.queue('jobs').delete();
  await textOf(region(page, '<b>nightly')).toContain('the queue was deleted');
  await audit(page, 'schedules');
  await act(page, 'Pause');
  await textOf(rows(page)).toContain('paused');
  await act(page, 'Delete');
  await expect.poll(() => Array.fromAsync(varve.schedules())).toEqual([]);
});

test('K9: a fair queue and a fair group show their busiest keys as text', async ({
  page,
  url,
  varve,
}) => {
  const flood = Array.from({ length: 12 }, () => ({ key: '<b>big</b>', text: 'a' }));
  const queue = varve.queue('jobs');
  const group = varve.stream('orders').group('billing');
  await varve.stream('orders').publish(flood, { create: true });
  for (const receiver of [queue, group])
    await receiver.declare({
      maxInFlightPerKey: 2,
      ratePerKey: { messages: 1, per: '1h', burst: 2 },
    });
  await queue.publish(flood);

  for (const [path, receiver] of [
    ['queues/jobs', queue],
    ['streams/orders/groups/billing', group],
  ]) {
    await receiver.receive({ max: 5 });
    await page.goto(`${url}/#/${path}`);
    await textOf(page.locator('h1')).toContain(path.split('/').at(-1));
    await textOf(region(page, 'Busiest keys')).toMatch(
      /gets 1 message in 1h\. After a quiet time, its first 2 go without a wait.*Held back until.*<b>big<\/b>\s*10\s*2\s*\d/s,
    );
  }
  await audit(page, 'busiest-keys');
});

test('M13: a cache that forgets early is reported', async ({ page, url, varve }) => {
  const orders = varve.stream('orders');
  await orders.declare({ deduplication: { header: 'order', cacheSize: 1 } });
  await orders.publish([1, 2].map((order) => ({ text: 'a', headers: { order } })));

  await page.goto(url);
  await textOf(region(page, 'Needs attention')).toMatch(/orders.*forgets duplicates early/s);
  await page.goto(`${url}/#/streams/orders`);
  await textOf(page.locator('main')).toMatch(/lasted under a second.*idempotency_key/s);
  await audit(page, 'forgetting-stream');
});
