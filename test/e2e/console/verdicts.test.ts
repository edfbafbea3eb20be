/** A verdict says what it covers, and a page follows the state until it is left. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { follow, region, test, textOf } from './browser.ts';

test('MO12: the overview says how much it has checked, and finds a failure on another page', async ({
  page,
  url,
  varve,
}) => {
  for (let n = 10; n < 70; n++) await varve.queue(`q${n}`).declare({ backoff: { base: '1h' } });
  await page.goto(url);
  await textOf(page.locator('main')).toContain('No problem found: 25 of 60 checked');

  await varve.queue('q69').publish({ text: 'a' });
  const claim = await varve.queue('q69').receive({ member: 'm' });
  await claim.nack(claim.messages);

  await expect
    .poll(() => page.locator('main').textContent(), { timeout: 60_000 })
    .toMatch(/26 of 60 checked.*q69.*1 message failing/s);
});

test('MO11: errors and delayed messages follow the queue', async ({ page, url, varve }) => {
  const queue = varve.queue('jobs');
  await queue.declare({ backoff: { base: '1h' }, deadLetterQueue: 'nowhere' });
  await queue.publish([{ text: 'a' }, { text: 'b' }]);
  const fail = async (errorType: string) => {
    const claim = await queue.receive({ max: 1 });
    await claim.nack(claim.messages, { errorType });
  };
  await fail('TypeError');
  await queue.publish({ text: 'soon', delayMs: 8_000 });
  await page.goto(`${url}/#/queues/jobs`);
  await textOf(region(page, 'Waiting for a retry')).toContain('TypeError');
  await textOf(page.locator('main')).toContain('"nowhere", which does not exist');

  await fail('RangeError');

  await textOf(region(page, 'Waiting for a retry')).toContain('RangeError');
  await textOf(page.locator('main')).toContain('Delayed messages: 0');
});

test('MO11 MO14: the tail outlasts a restart, and names a file that has gone', async ({ page }) => {
  using folder = temporaryFolder();
  await using first = await startServer({ data: folder.path });
  const { url } = first;
  const again = { data: folder.path, port: Number(new URL(url).port), onLog() {} };
  const stream = connect({ url }).stream('orders');
  await stream.declare({ segmentMaxBytes: 1 });
  // Large enough to be packed into a file.
  await stream.publish({ body: randomBytes(400_000) });
  await stream.publish({ text: 'before' });
  const tail = region(page, 'Latest messages');
  await page.goto(`${url}/#/streams/orders`);
  await textOf(tail).toMatch(/live.*before/s);

  await first.close();
  await textOf(tail).toContain('disconnected');
  await textOf(page.locator('main')).toContain('What follows is out of date.');
  // Longer than the client takes to warn that it is still retrying.
  for (let poll = 0; poll < 7; poll++)
    await page.waitForEvent('requestfailed', (one) => /\/messages|follow/.test(one.url()));
  await using second = await startServer(again);
  await stream.publish({ text: 'after' });
  await textOf(tail).toMatch(/live.*after/s);
  expect(await tail.innerText()).not.toContain('still retrying');

  await expect
    .poll(() => readdirSync(join(folder.path, 'segments'), { recursive: true }).join())
    .toMatch(/\d-\d/);
  await second.close();
  await using _third = await startServer(again);
  const segments = join(folder.path, 'segments');
  for (const file of readdirSync(segments, { recursive: true, encoding: 'utf8' }))
    if (/\d-\d+$/.test(file)) rmSync(join(segments, file));
  await page.goto(`${url}/#/streams/orders?from=first`);
  await textOf(region(page, 'Messages from first')).toContain('--skip-damaged');
});

test('MO14: marks a consumer that retention has passed', async ({ page, url, varve }) => {
  const stream = varve.stream('orders');
  await stream.publish([{ text: 'a' }, { text: 'b' }, { text: 'c' }], { create: true });
  await varve.consumer({ stream: 'orders', name: 'audit' }).set(1);
  await stream.purge();

  await page.goto(`${url}/#/streams/orders`);
  await follow(page, 'Readers');

  await textOf(region(page, 'Consumers')).toContain('missed 2 removed messages');
});

test('MO11: a queue shows the errors of due retries, and a key that gets 503', async ({
  page,
  url,
  varve,
}) => {
  const [jobs, hooks] = [varve.queue('jobs'), varve.queue('hooks')];
  await jobs.declare({ backoff: { base: '1ms' } });
  await jobs.publish({ text: 'a' });
  const claim = await jobs.receive();
  await claim.nack(claim.messages, { errorType: 'TypeError' });
  await page.goto(`${url}/#/queues/jobs`);
  await textOf(region(page, 'Waiting for a retry')).toContain('TypeError');

  await using target = createServer((_, response) => response.writeHead(503).end());
  await once(target.listen(0, '127.0.0.1'), 'listening');
  await hooks.declare({ fairness: 'key' });
  await hooks.publish({ key: 'acme', text: 'a' });
  await hooks.push.set({ url: `http://127.0.0.1:${target.address().port}/` });
  await page.goto(`${url}/#/queues/hooks`);
  await textOf(region(page, 'Waiting for a retry')).toMatch(/most failures\s+acme/);
  await hooks.push.pause();
});
