/** The filter flags of reads and groups, against a real server. */

import { beforeAll, expect, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runningApi } from '../amqp/broker.ts';
import { runCli } from '../support/cli.ts';
import { storeGroup } from '../support/groups/stored-group.ts';
import { listen } from '../support/http/listen.ts';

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

test.for([
  [[{ type: 'x' }, { type: 'y' }], 'filter[1].type contradicts'],
  ['type=paid', 'is compared with the header x-stream-filter-value'],
])('F12: varve status explains the stored filter %j, and passes', async ([filter, advice]) => {
  const api = runningApi();
  await using server = await listen(api);
  await api.call('PUT /v1/streams/s');
  await storeGroup(api, { stream: 's', group: 'g' }, { filter });

  const { code, out } = await runCli(`status --check --json --url http://127.0.0.1:${server.port}`);

  expect(JSON.parse(out).work).toMatchObject([{ advice: [expect.stringContaining(advice)] }]);
  expect(code).toBe(0);
});
