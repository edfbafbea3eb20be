/** A dialog shows what its change would remove, and saves only once that is accepted. */
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import {
  isUnavailable,
  LAST_RELEASE,
  serverEntryIn,
  unpackRelease,
} from '../../upgrade/released-build.ts';
import { accept, act, audit, press, test, textOf } from './browser.ts';

const ACCEPT = 'Go on anyway';
const jobs = (length: number) => Array.from({ length }, () => ({ text: 'job' }));

test('T39: a tighter limit is saved only once its loss is accepted', async ({
  page,
  url,
  varve,
}) => {
  const stream = varve.stream('history');
  await stream.declare({ segmentMaxBytes: 1 });
  for (const text of ['a', 'b', 'c']) await stream.publish({ text });
  await page.goto(`${url}/#/streams/history/settings`);
  const dialog = page.getByRole('dialog');

  await act(page, 'Edit settings', { 'Max length': '2' });
  await textOf(dialog.getByRole('alert')).toContain('"history" would lose about 1 message');
  await audit(page, 'removals');
  await press(dialog, 'Edit settings');
  expect(await stream.describe()).toMatchObject({ first: 0 });

  await dialog.getByLabel(ACCEPT).check();
  await dialog.getByLabel('Max length', { exact: true }).fill('1');
  await expect.poll(() => dialog.getByRole('alert').count()).toBe(0);
  await press(dialog, 'Edit settings');
  await textOf(dialog.getByRole('alert')).toContain('about 2 messages');
  await accept(page, 'Edit settings');
  await textOf(page.locator('.toast')).toContain('Saved the settings');
  expect(await stream.describe()).toMatchObject({ first: 2 });
});

async function limitLater(page, url: string, varve): Promise<void> {
  const queue = varve.queue('jobs');
  await queue.declare();
  await queue.publish(jobs(10));
  await page.goto(`${url}/#/queues/jobs/settings`);
  await textOf(page.locator('h1')).toBe('jobs');

  await act(page, 'Edit settings', { 'Message ttl': '1h' });
  await textOf(page.getByRole('dialog').getByRole('alert')).toContain(
    '"jobs" would lose no message at once, but the change can remove messages later (message_ttl)',
  );
  expect((await queue.describe()).settings).toEqual({});
  await accept(page, 'Edit settings');
  await expect.poll(() => queue.describe()).toMatchObject({ settings: { message_ttl: '1h' } });
  await page.getByRole('dialog').waitFor({ state: 'hidden' });
}

test('T39 T52: so is a limit that removes messages only later', async ({ page, url, varve }) => {
  await limitLater(page, url, varve);
});

test('T39: so are a policy and its deletion', async ({ page, url, varve }) => {
  const queue = varve.queue('backlog');
  await queue.declare();
  await queue.publish(jobs(3));
  await page.goto(`${url}/#/policies`);
  const dialog = page.getByRole('dialog');

  await act(page, 'Create policy', { Name: 'short', Pattern: 'logs*', 'Max length': '1' });
  await textOf(dialog.getByRole('alert')).toContain('"backlog" would lose about 2 messages');
  await press(dialog, 'Back');

  await varve.policy('keep').set({ pattern: '', priority: 1, definition: { 'max-length': 9 } });
  await varve.policy('short').set({ pattern: '', definition: { 'max-length': 2 } });
  await page.reload();
  await act(page, 'Delete');
  await textOf(dialog.getByRole('alert')).toContain('"backlog" would lose about 1 message');
  expect(await queue.describe()).toMatchObject({ depth: 3 });
  await accept(page, 'Delete');
  await textOf(page.locator('.toast')).toContain('Deleted keep');
  expect(await queue.describe()).toMatchObject({ depth: 2 });
});

/** Lowers a limit, and lets the loss grow while the question is open. */
async function lowerLimit(page, url: string, varve): Promise<void> {
  const queue = varve.queue('growing');
  await queue.declare();
  await queue.publish(jobs(101));
  await page.goto(`${url}/#/queues/growing/settings`);
  await textOf(page.locator('h1')).toBe('growing');
  const dialog = page.getByRole('dialog');

  await act(page, 'Edit settings', { 'Max length': '1' });
  await textOf(dialog.getByRole('alert')).toContain('would lose about 100 messages');
  await queue.publish(jobs(2_000));
  await accept(page, 'Edit settings');
  await textOf(dialog.getByRole('alert')).toContain('would lose about 2,100 messages');
  expect(await dialog.getByLabel(ACCEPT).isChecked()).toBe(false);
  expect(await queue.describe()).toMatchObject({ depth: 2_101 });

  await accept(page, 'Edit settings');
  await textOf(page.locator('.toast')).toContain('Saved the settings');
  expect((await queue.describe()).settings).toEqual({ max_length: 1 });
}

test('T61 CF7: a loss that has grown needs its own tick', async ({ page, url, varve }) => {
  await lowerLimit(page, url, varve);
});

test.skipIf(isUnavailable(LAST_RELEASE))(
  'T39 T52 CF8: on a service of 0.12.0, a loss is asked about too, and a policy keeps its keys',
  async ({ page, url }) => {
    using checkout = unpackRelease(LAST_RELEASE);
    using folder = temporaryFolder();
    const old = await startServerProcess({
      data: folder.path,
      entry: serverEntryIn(checkout.path),
    });
    onTestFinished(() => old.end().then(() => {}));
    const varve = connect({ url: old.url });
    // As with `varve console`, this build's page talks to the other service.
    await page.route('**/v1/**', async (route) => {
      const { pathname, search } = new URL(route.request().url());
      const headers = { ...route.request().headers(), origin: old.url };
      const response = route.fetch({ url: old.url + pathname + search, headers });
      await response.then((one) => route.fulfill({ response: one })).catch(() => {});
    });
    const dialog = page.getByRole('dialog');

    await lowerLimit(page, url, varve);

    await page.route('**/preview', (route) => route.abort(), { times: 1 });
    await act(page, 'Edit settings', { Lease: '1h' });
    await textOf(dialog.getByRole('alert')).toContain('unreachable');
    expect((await varve.queue('growing').describe()).settings).toEqual({ max_length: 1 });
    await press(dialog, 'Back');

    await limitLater(page, url, varve);

    const policy = varve.policy('keep');
    await policy.set({ pattern: '^logs', definition: { max_age: '7D', max_length: 5_000 } });
    await page.goto(`${url}/#/policies`);
    await act(page, 'Edit', { Pattern: '^log' });
    await textOf(page.locator('.toast')).toContain('Saved the policy');
    expect((await policy.describe()).definition).toEqual({ 'max-age': '7D', 'max-length': 5_000 });
    await page.unrouteAll({ behavior: 'wait' });
  },
);
