/** The filter flags of reads and groups, against a real server. */
import { beforeAll, expect, test } from 'vitest';
import { startServer } from '../../lib/cli/start-server.ts';
import { connect } from '../../lib/client/connect.ts';
import { runCli } from '../support/cli.ts';

let url = '';
beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  const messages = ['ax', 'ay', 'az', 'bx', 'bz'].map((text) => ({
    text,
    headers: { tenant: text[0], type: text[1], 'x-stream-filter-value': [...text].join(',') },
  }));
  await connect({ url }).stream('s').publish(messages, { create: true });
  return () => server.close();
});

const varve = (command) => runCli(command, { env: { VARVE_URL: url } });

test.for([
  ['-H type=x -H type=y', 'ax ay bx'],
  ['-H type=x -H type=y --match any', 'ax ay bx'],
  ['-H type=x -H tenant=a -H type=y', 'ax ay'],
  ['--filter a --filter x', 'ax'],
  ['-H x-stream-filter=a -H x-stream-filter=x', 'ax'],
  ['--filter y -H tenant=b -H type=x --match any', 'ax ay bx bz'],
])('F11: %s selects %s', async ([flags, expected]) => {
  const out = expected.replaceAll(' ', '\n');
  expect(await varve(`read s --raw ${flags}`)).toMatchObject({ code: 0, err: '', out });

  expect(await varve(`groups create s g ${flags}`)).toMatchObject({ code: 0, err: '' });
  const received = await varve('groups receive s g --max 9 --json');
  await connect({ url }).group({ stream: 's', name: 'g' }).delete();
  expect(received.out.match(/(?<="text":")\w+/g).join(' ')).toBe(expected);
});

test('F12: a group whose conditions contradict each other is not healthy', async () => {
  const filter = [{ type: 'x' }, { type: 'y' }];
  await connect({ url, onWarning() {} })
    .group({ stream: 's', name: 'never' })
    .create({ filter, start: 'next' });

  expect(JSON.parse((await varve('status --json')).out).work).toMatchObject([
    { state: 'waiting', advice: [expect.stringContaining('filter[1].type contradicts')] },
  ]);
});
