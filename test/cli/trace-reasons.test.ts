/** The reasons that `varve trace` gives for a passed message. */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

test('F14: the command names the header, as text and in JSON', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const name = 'fields\u009b';
  const stream = connect({ url }).stream('s');
  await stream.publish({ text: 'a', headers: { [name]: ['total', 'items'] } }, { create: true });
  await stream.group('g').declare({ filter: { [name]: 'total' } });

  const text = await runCli(`trace s --offset 0 --url ${url}`);
  const json = await runCli(`trace s --offset 0 --json --url ${url}`);

  expect(text.out).toContain(
    'the filter excludes it; its header "fields\\u009b" is a list, not text',
  );
  expect(JSON.parse(json.out).groups[0].unmatchable_headers).toEqual([{ name, type: 'list' }]);
});

test('S32: the command shows a dead letter, and a command that redrives just that', async () => {
  const { url, close } = await startServer();
  onTestFinished(close);
  const client = connect({ url });
  await client.queue('failed').declare();
  await client.stream('s').publish([{ text: 'a' }, { text: 'b' }], { create: true });
  const group = client.stream('s').group('g');
  await group.declare({ deadLetterQueue: 'failed' });
  const claim = await group.receive();
  await claim.nack(claim.messages, { terminal: true, reason: 'no total' });

  const { out } = await runCli(`trace s --offset 1 --url ${url}`);

  expect(out).toMatch(/g +dead-lettered +in failed at offset 1 since \S+Z; rejected; no total\n/);
  const [, command] = /To redrive it in g: varve (.*)/.exec(out);
  expect(await runCli(command)).toMatchObject({ code: 0 });
  expect(await Array.fromAsync(group.deliveries())).toMatchObject([{ offset: 1, status: 'ready' }]);
});
