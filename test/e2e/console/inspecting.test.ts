/** A user who may only look gets every page, no action, and leaves the store as it was. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { expect } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { startServer } from '../../../lib/testing/start-server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { sign, TOKEN_SETTINGS } from '../../support/tokens.ts';
import { press, test } from './browser.ts';
import { fillPages, tour } from './tour.ts';

const LOOKING = ['Search', 'Apply', 'Open', 'Pause', 'Copy body', 'Download body'];

/** From a copy, because the server has locked the database. The table `store` records the uptime. */
function rowsOf(data: string): Record<string, Record<string, unknown>[]> {
  using copy = temporaryFolder();
  cpSync(data, copy.path, { recursive: true });

  using database = new DatabaseSync(join(copy.path, 'varve.db'), { readBigInts: true });
  const tables = database
    .prepare("SELECT name FROM sqlite_schema WHERE type = 'table' AND name <> 'store'")
    .all();
  return Object.fromEntries(
    tables.map(({ name }) => [name, database.prepare(`SELECT * FROM ${name}`).all()]),
  );
}

test('A22 MO7: inspect opens every page, and is offered no change', { timeout: 300_000 }, async ({
  page,
}) => {
  await using server = await startServer({
    env: TOKEN_SETTINGS,
    args: ['--push-allow=127.0.0.0/8'],
    onLog() {},
  });
  const { url } = server;
  const scope = 'configure:*/* write:*/* read:*/* tag:administrator';
  const owner = connect({ url, token: await sign({ scope }) });
  await fillPages(owner);
  await owner.queue('jobs').push.set({ url: `${url}/never-called`, paused: true });
  await page.goto(url);
  await page.getByLabel('Token').fill(await sign({ scope: 'inspect:*/* tag:monitoring' }));
  await press(page, 'Sign in');
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  const denied: string[] = [];
  page.on('response', (response) => response.status() === 403 && denied.push(response.url()));
  // The service completes a keeping queue at its first description, and checks each lease when it ends.
  for await (const { name } of owner.queues()) await owner.queue(name).describe();
  const dueSoon = () =>
    rowsOf(server.data).consumer_group.filter(
      ({ lease_due_ms: due }) => due !== null && due < Date.now() + 600_000,
    );
  await expect.poll(dueSoon, { timeout: 120_000, interval: 2_000 }).toEqual([]);
  const before = rowsOf(server.data);

  for await (const path of tour(page, url)) {
    const buttons = await page.locator('main button').allInnerTexts();
    expect(
      buttons.filter((label) => !LOOKING.includes(label)),
      path,
    ).toEqual([]);
  }

  expect(denied).toEqual([]);
  expect(rowsOf(server.data)).toEqual(before);
});
