/** The console shows a user's scopes, follows them, and tells "you may not see this" from "there is none". */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { runCli } from '../../support/cli.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { act, audit, test as base, follow, press, region, textOf } from './browser.ts';

const PASSWORD = 'a password';
const TEAM = 'read:*/shop.* write:*/shop.* configure:*/shop.*';

/** A server with the users `root` and `ada`, and the resources of two teams. */
const test = base.extend('site', async ({ page }, { onCleanup }) => {
  const folder = temporaryFolder();
  const env = { VARVE_USERS: `${folder.path}/users.json` };
  const add = (name: string, scopes: string) =>
    runCli(`users add ${name} ${scopes.replace(/(?=\b\w+:)/g, '--scope ')} --password-stdin`, {
      env,
      input: PASSWORD,
    });
  await add('root', 'read:*/* write:*/* configure:*/* tag:administrator');
  const server = await startServer({ env, onLog() {} });
  onCleanup(async () => {
    await server.close();
    folder[Symbol.dispose]();
  });
  const { url } = server;
  const root = connect({ url, username: 'root', password: PASSWORD });
  await root.stream('shop.orders').declare();
  await root.queue('bank.failed').declare();
  await root.queue('shop.jobs').declare({ deadLetterQueue: 'bank.failed' });
  await root.queue('shop.jobs').publish({ key: 'acme', text: 'a job' });
  const signIn = async (scopes: string): Promise<void> => {
    await add('ada', scopes);
    const { service } = connect({ url, username: 'ada', password: PASSWORD });
    await expect.poll(() => service.whoami(), { timeout: 30_000 }).toHaveProperty('subject');
    await page.goto(url);
    await page.getByLabel('User name').fill('ada');
    await page.getByLabel('Password').fill(PASSWORD);
    await press(page, 'Sign in');
    await page.getByRole('button', { name: 'Sign out' }).waitFor();
  };
  return { url, root, add, signIn };
});

/** Runs a sample as a user would paste it. */
async function runSample(sample: string): Promise<void> {
  const env = { PATH: process.env.PATH, VARVE_USERNAME: 'ada', VARVE_PASSWORD: PASSWORD };
  const prelude = `varve() { '${process.execPath}' lib/cli/varve.ts "$@"; };`;
  // curl would ask for the password on the terminal.
  const command = sample.replace('-u ada', `-u 'ada:${PASSWORD}'`);
  await promisify(execFile)('bash', ['-c', `${prelude} ${command}`], { env });
}

test('MO15 MO16: a user who may only write can publish, and is not told that nothing exists', async ({
  page,
  site: { url, root, signIn },
}) => {
  await signIn('write:*/shop.*');
  const main = page.locator('main');
  await textOf(main).toContain('You may not see streams or queues.');
  await audit(page, 'write-only');

  await press(page, 'Publish');
  expect(await page.getByLabel('Destination', { exact: true }).inputValue()).toBe('');
  await press(page.getByRole('dialog'), 'Back');
  await act(page, 'Publish', { Destination: 'shop.orders', Body: 'from the form' });
  await textOf(page.getByRole('status')).toBe('Published to shop.orders.');
  await textOf(main).toContain('replace STREAM_NAME with the name of a stream that exists');
  for (const sample of await page.locator('pre').allInnerTexts())
    await runSample(sample.replace('STREAM_NAME', 'shop.orders'));
  expect(await root.stream('shop.orders').describe()).toMatchObject({ messages: 3 });
  await act(page, 'Publish', { Kind: 'queue', Destination: 'shop.jobs', Body: 'a second job' });
  await textOf(page.getByRole('status')).toBe('Published to shop.jobs.');

  for (const [path, what] of Object.entries({
    queues: 'queues',
    'super-streams': 'super streams',
    exchanges: 'exchanges',
    delayed: 'delayed messages',
    schedules: 'schedules',
    'queues/shop.jobs': 'this',
  })) {
    await page.goto(`${url}/#/${path}`);
    await textOf(main).toContain(`You may not see ${what}`);
    expect(await main.innerText()).not.toMatch(/No .* found/);
  }
});

test('MO15: a reader learns why buttons are missing, and the page follows new scopes', async ({
  page,
  site: { url, add, signIn },
}) => {
  await signIn('read:*/shop.*');
  const main = page.locator('main');
  await page.goto(`${url}/#/queues/shop.jobs`);
  await textOf(main).toContain('you have no write or configure scope for this name');
  await follow(main, 'See your scopes');
  await textOf(region(page, 'What you have')).toMatch(/read:\*\/shop\.\*.*Purge/s);
  await textOf(region(page, 'What you lack')).toMatch(/write.*configure/s);
  await audit(page, 'scopes');
  await page.goBack();

  await add('ada', 'read:*/shop.* write:*/shop.*');
  await textOf(page.getByRole('alert')).toContain('Your scopes have changed');
  await page.getByRole('button', { name: 'Publish' }).waitFor();
  await press(page, 'Dismiss');

  await add('ada', 'tag:management');
  await textOf(main).toMatch(/Your scopes have changed.*You may not see this/s);
  expect(await page.locator('main button').allInnerTexts()).toEqual(['Dismiss']);
  await follow(page, 'Overview');
  await textOf(main).toContain('You may not see streams or queues.');
  expect(await main.innerText()).not.toContain('first message');
});

test('MO16: a team’s user gets no link that would be refused, and leaves no address behind', async ({
  page,
  site: { url, root, signIn },
}) => {
  await root.policy('limits').set({ pattern: '^shop', definition: { 'max-length': 99 } });
  await root.exchange('bank.rest').declare({ type: 'fanout' });
  await root.exchange('shop.events').declare({ type: 'fanout', alternateExchange: 'bank.rest' });
  await root.queue('shop.mail').declare({ deadLetterExchange: 'shop.events' });
  await root.exchange('shop.events').bind({ destination: 'bank.failed', destinationType: 'queue' });
  await root.schedule('daily').set({ queue: 'bank.failed', every: '1D', message: { text: 'a' } });
  await root.queue('shop.jobs').purge();
  await signIn(TEAM);
  const main = page.locator('main');
  const refusedLinks = page.locator('a[href*="policies"], a[href*="hidden"], a[href*="bank"]');
  await textOf(main).toMatch(/shop\.jobs\s+dead letters not checked: no permission/);

  await page.goto(`${url}/#/queues/shop.jobs`);
  await textOf(main).toMatch(/go to a name that you may not see.*Policy limits/s);
  expect(await refusedLinks.count()).toBe(0);
  await page.goto(`${url}/#/exchanges/shop.events`);
  await textOf(region(page, 'Routes')).toContain('a name that you may not see');
  await textOf(region(page, 'Bindings')).toContain('among the names that you may see');
  expect(await refusedLinks.count()).toBe(0);
  await page.goto(`${url}/#/queues/shop.mail?key=acme`);
  await textOf(main).toContain('can go to a name that you may not see');

  await follow(page, 'Schedules');
  await textOf(main).toContain('No schedules found among the names that you may see.');
  await act(page, 'Create schedule', { Name: 'daily', Destination: 'shop.jobs', 'Or every': '1h' });
  await textOf(page.getByRole('alert')).toContain('all callers share the names of schedules');

  for (const name of ['shop.jobs', 'shop.mail']) await root.queue(name).delete();
  await page.goto(url);
  await textOf(main).toContain('Nothing is stuck among the names that you may see.');

  await page.goto(`${url}/#/streams/shop.orders?key=acme`);
  await press(page, 'Sign out');
  await page.getByLabel('User name').fill('ada:lovelace');
  expect(page.url()).toBe(`${url}/`);
  await page.getByLabel('Password').fill(PASSWORD);
  await press(page, 'Sign in');
  await textOf(page.getByRole('alert')).toContain('without a colon');
});

test('MO19: the reference’s publish sample works with the permission that it states', async ({
  page,
  site: { url, root, signIn },
}) => {
  await root.stream('orders').declare();
  await signIn('write:*/orders');
  await page.goto(`${url}/v1/docs`);
  const samples = await page.locator('article > pre').allInnerTexts();
  expect(samples.length).toBeGreaterThan(100);
  expect(samples.filter((sample) => !sample.includes('$VARVE_PASSWORD'))).toEqual([]);

  const publish = samples.find((sample) => /streams\/orders\/messages'.*magnitude/s.test(sample));
  await runSample(publish);

  expect(await root.stream('orders').describe()).toMatchObject({ messages: 1 });
});
