/** The warnings about settings reach the users of commands and of the client. */
import { test as base, expect } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

const test = base.extend('url', async ({ task: _ }, { onCleanup }) => {
  const server = await startServer();
  onCleanup(server.close);
  return server.url;
});

test('F9 S25 T3 T21: commands print each warning, and succeed', async ({ url }) => {
  const errorsOf = async (command: string, document?: object): Promise<string> => {
    const input = document ? [JSON.stringify(document)] : [];
    const { code, err } = await runCli(command, { env: { VARVE_URL: url }, input });
    expect(code, err).toBe(0);
    return err;
  };
  expect(await errorsOf('streams create s --max-length 10')).toContain('far below one segment');
  expect(await errorsOf('policies set p ^job- delete-after=1h')).toContain('idempotency_window');

  const stream = connect({ url }).stream('s');
  await stream.publish([{ text: 'a', headers: { type: 'paid' } }]);
  expect(await errorsOf('groups create s g -H type=paid --ordering key --on-failure hold')).toBe(
    '',
  );
  const claim = await stream.group('g').receive({ member: 'm' });
  await claim?.nack(claim.messages, { terminal: true });
  expect(await errorsOf('groups update s g -H type=paid -H type=frozen')).toContain(
    'already passed',
  );
  const document = { groups: [{ stream: 's', name: 'g', ordering: 'key' }] };
  expect(await errorsOf('apply -f - --dry-run', document)).toContain('has 1 dead message,');
});

test('T3: the client passes them to onWarning', async ({ url }) => {
  const warnings: string[] = [];
  const stream = connect({ url, onWarning: (text) => warnings.push(text) }).stream('s');
  await stream.declare({ maxLengthBytes: 1_000 });

  expect(warnings).toEqual([expect.stringContaining('max_length_bytes 1000 is far below')]);
});
