/** A dialog names each slip: in a refusal, or else in its confirmation. */
import { expect } from 'vitest';
import { act, test, textOf } from './browser.ts';

test.for([
  ['policies', 'Create policy', { Pattern: '^jobs', Expires: '6m' }, '6m means 6 minutes'],
  ['streams', 'Create stream', { 'Max age': '6m' }, '6m means 6 minutes'],
  ['streams', 'Create stream', { 'Max length': '5' }, 'far below one segment'],
] as const)(
  'IN28 T54: in %s, %s with %j warns in its confirmation',
  async ([view, action, fields, warning], { page, url }) => {
    await page.goto(`${url}/#/${view}`);
    await act(page, action, { Name: 'a', ...fields });

    await textOf(page.locator('.toast')).toContain(warning);
  },
);

test('IN28 T54: a policy that overlaps another warns once', async ({ page, url, varve }) => {
  await varve.queue('jobs').declare();
  await varve.policy('a').set({ pattern: '^jobs', definition: { 'max-length': 5 } });
  await page.goto(`${url}/#/policies`);
  const toast = page.locator('.toast');

  await act(page, 'Create policy', { Name: 'b', Pattern: '^jobs', Priority: '1', Lease: '1min' });

  await textOf(toast).toContain('Saved the policy');
  expect((await toast.innerText()).match(/"b" and "a" both match/g)).toHaveLength(1);
});

test.for([
  ['policies', 'Create policy', { Pattern: '^jobs', Lease: '1min' }, '"a" and "b" both match'],
  ['queues', 'Create queue', { 'Message ttl': '3600' }, '3600 means 3600 milliseconds'],
] as const)(
  'IN31: in %s, %s with %j is refused in its dialog',
  async ([view, action, fields, refusal], { page, url, varve }) => {
    await varve.queue('jobs').declare();
    await varve.policy('a').set({ pattern: '^jobs', definition: { 'max-length': 5 } });
    await page.goto(`${url}/#/${view}`);

    await act(page, action, { Name: 'b', ...fields });

    await textOf(page.getByRole('dialog')).toContain(refusal);
    expect(await page.getByLabel('Go on anyway').count()).toBe(0);
  },
);

test('Q18 Q19: a queue and a group show the settings as they were written', async ({
  page,
  url,
  varve,
}) => {
  const retries = { maxAttempts: 8, backoff: { base: '1min', cap: '1h' } };
  await varve.queue('failed').declare();
  await varve.queue('jobs').declare({ ...retries, deadLetterQueue: 'failed' });
  await varve.stream('orders').declare();
  await varve
    .stream('orders')
    .group('billing')
    .declare({ ...retries, deadLetterQueue: 'failed' });
  await varve.queue('other').declare();
  const main = page.getByRole('main');

  for (const view of ['queues/jobs', 'streams/orders/groups/billing']) {
    await page.goto(`${url}/#/${view}`);
    await textOf(main).toContain('gets 8 attempts over about 2 hours');
    await textOf(main).toMatch(/max_attempts\s+8.*dead_letter_queue\s+failed/s);
    await textOf(main).not.toMatch(/delivery_limit|dead_letter_exchange/);

    await act(page, 'Edit settings', { 'Max attempts': '9', 'Dead letter queue': 'other' });
    await textOf(main).toMatch(/max_attempts\s+9.*dead_letter_queue\s+other/s);
  }
});
