/** `varve status` on a folder with a damaged row. */
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { startServer } from '../../lib/cli/start-server.ts';
import { connect } from '../../lib/client/connect.ts';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

test.each(['settings', 'state'])(
  'S20: a queue with damaged %s is named, and delays no other',
  { tags: 'slow' },
  async (column) => {
    const folder = temporaryFolder();
    onTestFinished(() => folder[Symbol.dispose]());
    const { url, close } = await startServer({ data: folder.path });
    onTestFinished(close);
    const [bad, good] = ['bad', 'good'].map((name) => connect({ url }).queue(name));
    for (const queue of [bad, good]) await queue.declare({ messageTtl: '1h' });
    await bad.publish({ text: 'a', delayMs: 500 });
    using database = new DatabaseSync(`${folder.path}/varve.db`, { timeout: 10_000 });
    database.exec(
      `UPDATE consumer_group SET ${column} = '{' WHERE stream = (SELECT no FROM stream WHERE name = 'bad')`,
    );
    await good.publish({ text: 'a', delayMs: 500 });

    await expect.poll(() => good.describe(), { timeout: 20_000 }).toMatchObject({ depth: 1 });
    expect((await runCli('status', { env: { VARVE_URL: url } })).out).toMatch(
      /bad +queue +stuck.*stored data is damaged\ngood +queue/,
    );
  },
);
