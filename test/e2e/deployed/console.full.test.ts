/** The console on a deployed stage, through `varve console --stage`, with a function as a push target. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Lambda } from '@aws-sdk/client-lambda';
import { expect, onTestFinished } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { osls, ownerEnvironment, ownerOf } from '../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { act, press, region, test, textOf } from '../console/browser.ts';
import { findDeadJob, withDeadJobs } from '../console/dead-steps.ts';
import { fillPages, tour } from '../console/tour.ts';

const PATIENCE = { timeout: 180_000 };

/** Returns the ARN of a function that always fails. */
async function createHandler(endpoint: string): Promise<string> {
  using folder = temporaryFolder();
  const code = "exports.handler = async () => { throw new RangeError('no such account'); };";
  writeFileSync(join(folder.path, 'index.js'), code);
  execFileSync('python3', ['-m', 'zipfile', '-c', 'code.zip', 'index.js'], { cwd: folder.path });
  const { FunctionArn = '' } = await new Lambda(ownerOf(endpoint)).createFunction({
    FunctionName: 'billing',
    Runtime: 'nodejs24.x',
    Handler: 'index.handler',
    Role: 'arn:aws:iam::000000000000:role/billing',
    Code: { ZipFile: readFileSync(join(folder.path, 'code.zip')) },
  });
  return FunctionArn;
}

test('MO5 MO17 MO20 CF2 CF3: opens each page, finds dead jobs, pushes to a function, and discards what it counted', {
  timeout: 1_200_000,
}, async ({ page }) => {
  const emulator = await startEmulator();
  onTestFinished(() => emulator.stop());
  await osls(['deploy'], emulator.url);
  const proxy = spawn(
    process.execPath,
    ['lib/cli/varve.ts', 'console', '--stage', 'local', '--json'],
    {
      env: { PATH: process.env.PATH, ...ownerEnvironment(emulator.url) },
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  );
  onTestFinished(() => void proxy.kill());
  const { url } = JSON.parse(await once(proxy.stdout, 'data'));
  const varve = connect({ url });
  await fillPages(varve);

  expect(await Array.fromAsync(tour(page, url))).toContain('queues/mail?key=ada');
  await textOf(page.locator('header')).toContain('stage local in us-east-1');

  await withDeadJobs(varve, 'invoices');
  await withDeadJobs(varve, 'refunds', { deadLetterQueue: 'failed' });
  await page.goto(`${url}#/queues`);
  await expect
    .poll(() => region(page, 'Needs attention').textContent(), PATIENCE)
    .toMatch(/(?=.*14 kept messages).*14 dead letters in failed/s);
  await textOf(region(page, 'Queues')).toMatch(/^invoices\s+failing.*^refunds\s+failing/ms);
  await findDeadJob(page, url, { queue: 'invoices', card: 'Kept messages' });
  await findDeadJob(page, url, { queue: 'refunds', card: 'Dead letters in failed' });
  await act(page, 'Redrive message');
  await textOf(page.getByRole('status')).toContain('Moved 1 message');

  const bills = varve.queue('bills');
  await bills.declare({ backoff: { base: '1h' } });
  await bills.publish({ key: 'acme', text: 'first' });
  await page.goto(`${url}#/queues/bills`);
  await act(page, 'Add target', { Function: await createHandler(emulator.url) });
  await expect
    .poll(() => page.locator('main').textContent(), PATIENCE)
    .toContain('no such account');
  await act(page, 'Edit target', { Concurrency: '3' });
  await textOf(region(page, 'Push')).toMatch(/Concurrency\s+3/);
  await act(page, 'Pause');
  await textOf(region(page, 'Push')).toContain('paused');

  await page.goto(`${url}#/queues/bills?key=acme`);
  await press(page, 'Discard');
  await textOf(page.getByRole('dialog')).toContain('would discard 1 waiting message');
  await bills.publish({ key: 'acme', text: 'second' });
  await press(page.getByRole('dialog'), 'Discard');
  await textOf(page.getByRole('status')).toContain('Discarded 1 waiting message');
  expect(await bills.describe()).toMatchObject({ depth: 1 });

  await page.goto(`${url}#/super-streams/clicks/groups/counter`);
  await textOf(page.locator('h1')).toBe('counter');
  await act(page, 'Redrive');
  await textOf(page.getByRole('status')).toContain('Requeued 1 message');
});
