/** The steps with which a support engineer finds a customer's dead jobs from their queue's page. */
import type { Page } from 'playwright-core';
import type { Client, Queue, QueueSettings } from '../../../lib/client/connect.ts';
import { follow, press, region, textOf } from './browser.ts';

/** Declares a queue in which the jobs of `customer-0` and so on have died. */
export async function withDeadJobs(
  varve: Client,
  name: string,
  { jobs = 14, ...settings }: QueueSettings & { readonly jobs?: number } = {},
): Promise<Queue> {
  const queue = varve.queue(name);
  await queue.declare({ maxAttempts: 1, ...settings });
  await queue.publish(
    Array.from({ length: jobs }, (_, n) => ({
      key: `customer-${n}`,
      text: `${name} invoice ${n}.`,
    })),
  );
  for (let left = jobs; left > 0;) {
    const claim = await queue.receive({ max: left, waitSeconds: 20 });
    await claim.nack(claim.messages, { errorType: 'CardError', reason: 'card declined' });
    left -= claim.messages.length;
  }
  return queue;
}

export async function search(page: Page, label: string, value: string): Promise<void> {
  await page.getByLabel(label).fill(value);
  await press(page, 'Search');
}

/** `card` is the title of the list that has the jobs. */
export async function findDeadJob(
  page: Page,
  url: string,
  { queue, card }: { readonly queue: string; readonly card: string },
): Promise<void> {
  const rows = region(page, card).locator('tbody');
  const onlyRow = new RegExp(
    `^\\s*\\d+\\s[^\\n]*\\s+customer-12\\s+[^\\n]*card declined[^\\n]*\\s+${queue} invoice 12\\.\\s*$`,
  );
  await page.goto(`${url.replace(/\/$/, '')}/#/queues/${queue}`);
  await textOf(page.locator('h1')).toBe(queue);
  await search(page, 'Text in key, headers or body', 'INVOICE 12');
  await textOf(rows).toMatch(onlyRow);

  await search(page, 'Exact key', 'customer-12');
  await textOf(page.locator('h1')).toBe('customer-12');
  await textOf(rows).toMatch(onlyRow);
  await follow(rows, await rows.getByRole('link').first().innerText());
  await textOf(page.getByRole('region', { name: /^Dead message/ })).toMatch(
    /card declined.*CardError.*invoice 12/s,
  );
}
