/** What the commands say about a key whose calls keep failing. */

import { expect, test } from 'vitest';
import { diagnose, stateOf } from '../../lib/reports/diagnosis.ts';
import { runCli } from '../support/cli.ts';
import { pushFailingKey } from '../support/push/failing-tenants.ts';
import { projectionServer } from '../support/push/projection.ts';

test('PU33: a key that fails while others succeed leaves the state as it is', () => {
  const key = {
    key: 'x',
    stream: 's',
    offset: 1,
    failing_since: 0,
    last_error: { code: 'http_500' },
  };
  const findingsOf = (probed: boolean) =>
    diagnose({
      dead: 0,
      unfinished: 1,
      members: 0,
      oldestMs: 0,
      push: { state: 'running', failing_keys: [{ ...key, probed }] },
    });

  expect(findingsOf(false)).toMatchObject([{ text: 'calls of some keys fail' }]);
  expect([stateOf(findingsOf(false)), stateOf(findingsOf(true))]).toEqual(['healthy', 'failing']);
});

test('PU33: status and push show name a probed key as text, and exit with 0', async () => {
  const { url, varve } = await projectionServer();
  const run = (command: string) => runCli(`${command} --url ${url}`);
  await pushFailingKey(varve, 'acme\u001b[2J\u009b');
  const line =
    /"acme\\u001b\[2J\S+" is retried only by probes, and has failed since \S+, at offset \d+ of hooks \(http_500: no such shop\)/;

  const shown = await run('push show --queue hooks');
  const status = await run('status --check');

  expect(shown.out).toMatch(line);
  expect(status).toMatchObject({
    code: 0,
    out: expect.stringMatching(/hooks has keys.*"acme.*only by probes.*\(http_500\)/),
  });
  for (const control of ['\u001b', '\u009b']) expect(shown.out + status.out).not.toContain(control);
  const { work } = JSON.parse((await run('status --json')).out);
  expect(work).toMatchObject([{ state: 'waiting', failing: true }]);
  expect(work[0].problems).toContain('retries get only probes');
});
