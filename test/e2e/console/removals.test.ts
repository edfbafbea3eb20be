/** A dialog says what its change would remove, and saves only once that is accepted. */
import { expect } from 'vitest';
import { accept, act, audit, press, test, textOf } from './browser.ts';

const ACCEPT = 'Go on anyway';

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

  await act(page, 'Edit settings', { 'Max age': '6m', 'Max length': '1' });
  await textOf(dialog.getByRole('alert')).toMatch(
    /^Warning: max_age 6m means 6 minutes.*"history" would lose about 2 messages/s,
  );
  await audit(page, 'removals');
  await press(dialog, 'Edit settings');
  expect(await stream.describe()).toMatchObject({ first: 0 });

  await dialog.getByLabel(ACCEPT).check();
  await dialog.getByLabel('Max age', { exact: true }).fill('6min');
  await expect.poll(() => dialog.getByRole('alert').count()).toBe(0);
  await press(dialog, 'Edit settings');
  await textOf(dialog.getByRole('alert')).not.toContain('means');
  await dialog.getByLabel(ACCEPT).check();
  await press(dialog, 'Edit settings');
  await textOf(page.locator('.toast')).toContain('Saved the settings');
  expect(await stream.describe()).toMatchObject({ first: 2 });
});

test('T39 T52: so is a limit that removes messages only later', async ({ page, url, varve }) => {
  const queue = varve.queue('jobs');
  await queue.declare();
  await queue.publish({ text: 'a' });
  await page.goto(`${url}/#/queues/jobs/settings`);

  await act(page, 'Edit settings', { 'Message ttl': '1h' });
  await textOf(page.getByRole('dialog').getByRole('alert')).toContain(
    '"jobs" would lose no message at once, but the change can remove messages later (message_ttl)',
  );
  expect((await queue.describe()).settings).toEqual({});
  await accept(page, 'Edit settings');
  await textOf(page.locator('.toast')).toContain('Saved the settings');
});

test('T39: so are a policy and its deletion', async ({ page, url, varve }) => {
  const queue = varve.queue('backlog');
  await queue.declare();
  await queue.publish([{ text: 'a' }, { text: 'b' }, { text: 'c' }]);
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
  await dialog.getByLabel(ACCEPT).check();
  await press(dialog, 'Delete');
  await textOf(page.locator('.toast')).toContain('Deleted keep');
  expect(await queue.describe()).toMatchObject({ depth: 2 });
});

test('T39: the warnings of a preview are shown before saving', async ({ page, url, varve }) => {
  const queue = varve.queue('work');
  await queue.declare();
  await page.goto(`${url}/#/queues/work/settings`);
  const dialog = page.getByRole('dialog');

  await act(page, 'Edit settings', { 'Message ttl': '86400' });
  await textOf(dialog.getByRole('alert')).toContain('message_ttl 86400 means 86400 milliseconds');
  await press(dialog, 'Back');

  await varve.policy('safety').set({ pattern: '^work', definition: { lease: '1h' } });
  await page.goto(`${url}/#/policies`);
  await act(page, 'Create policy', { Name: 'limit', Pattern: '^work', 'Max length': '9' });
  await textOf(dialog.getByRole('alert')).toContain('"limit" and "safety" both match the queue');
  await expect(varve.policy('limit').describe()).rejects.toMatchObject({ status: 404 });
});

test('T61: a loss that arises after the preview needs its own tick', async ({
  page,
  url,
  varve,
}) => {
  const queue = varve.queue('growing');
  await queue.declare();
  await page.goto(`${url}/#/queues/growing/settings`);
  const dialog = page.getByRole('dialog');

  await act(page, 'Edit settings', { 'Max length': '1' });
  await textOf(dialog.getByRole('alert')).toContain('would lose no message at once');
  await queue.publish([{ text: 'a' }, { text: 'b' }, { text: 'c' }]);
  await accept(page, 'Edit settings');
  await textOf(dialog.getByRole('alert')).toContain('"growing" would lose about 2');
  expect(await dialog.getByLabel(ACCEPT).isChecked()).toBe(false);
  expect(await queue.describe()).toMatchObject({ depth: 3 });

  await accept(page, 'Edit settings');
  await textOf(page.locator('.toast')).toContain('Saved the settings');
  expect(await queue.describe()).toMatchObject({ depth: 1 });
});
