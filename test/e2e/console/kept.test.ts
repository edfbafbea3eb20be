/** The page of a source shows and repairs its kept messages. */
import { expect } from 'vitest';
import {
  publishUnroutable,
  withKeptJobs,
  withKeptLetters,
} from '../../support/queues/kept-steps.ts';
import { act, audit, region, test, textOf } from './browser.ts';
import { search } from './dead-steps.ts';

test('DL27: the overview leads to a queue, which redrives its kept jobs', async ({
  page,
  url,
  varve,
}) => {
  const jobs = await withKeptJobs(varve);
  await page.goto(url);
  await textOf(page.getByRole('main')).toContain('3 kept messages');

  await page.goto(`${url}/#/queues/jobs`);
  await textOf(region(page, 'Kept messages')).toMatch(/bob.*unknown currency/s);
  await audit(page, 'kept-jobs');
  await act(page, 'Redrive kept');

  await textOf(page.getByRole('status')).toContain('Moved 3 messages');
  expect(await jobs.describe()).toMatchObject({ depth: 4 });
});

test('DL27 CF5: a search for text hides the actions that would take more than it shows', async ({
  page,
  url,
  varve,
}) => {
  await withKeptJobs(varve);
  const kept = region(page, 'Kept messages');
  const actions = kept.getByRole('button', { name: /^(?:Redrive|Discard) kept$/ });
  await page.goto(`${url}/#/queues/jobs`);
  await textOf(kept).toContain('order of ada');
  expect(await actions.count()).toBe(2);

  await search(page, 'Text in key, headers or body', 'of bob');

  await textOf(kept).toMatch(/^(?!.*order of ada).*order of bob/s);
  expect(await actions.count()).toBe(0);
});

test('DL27: a group discards only its own letters', async ({ page, url, varve }) => {
  const [, shipping] = await withKeptLetters(varve);
  await page.goto(`${url}/#/streams/orders/groups/billing`);
  await textOf(region(page, 'Kept messages')).toContain('bob');

  await act(page, 'Discard kept');

  await textOf(page.getByRole('status')).toContain('Discarded 3 messages');
  expect(await shipping.kept.discard({ dryRun: true })).toBe(3);
});

test('DL27: an exchange shows its kept messages, also before its deletion', async ({
  page,
  url,
  varve,
}) => {
  await publishUnroutable(varve);
  await page.goto(`${url}/#/exchanges/later`);
  await textOf(region(page, 'Kept messages')).toContain('unroutable');

  await page.getByRole('button', { name: /^Delete/ }).click();

  await textOf(page.getByRole('dialog')).toContain('1 kept message will be erased too');
});
