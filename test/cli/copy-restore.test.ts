/** `varve copy` across a restore of its source from a real backup. */
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { copyStore } from '../../lib/stores/embedded/maintenance/copy-store.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

test('CP3: a restore stops only the copies that are past its point', {
  timeout: 120_000,
}, async () => {
  using folder = temporaryFolder();
  await using destination = await startServer();
  let source = await startServer({ data: join(folder.path, 'data') });
  onTestFinished(() => source.close());
  const { url } = source;
  const far = connect({ url: destination.url });
  const fill = (stream, letters) =>
    connect({ url })
      .stream(stream)
      .publish(
        [...letters].map((text) => ({ text, key: text })),
        { create: true },
      );
  const copy = (words) => runCli(`copy ${words} --url ${url} --to-url ${destination.url}`);
  const texts = async (...streams) => {
    const read = await Promise.all(streams.map((stream) => Array.fromAsync(far.read({ stream }))));
    const messages = read.flat();
    messages.sort((a, b) => a.headers['x-copy-offset'] - b.headers['x-copy-offset']);
    return messages.map((one) => one.text()).join('');
  };
  await far.superStream('at').declare({ partitions: 2 });
  await far.stream('running').declare();

  await fill('s', 'a');
  await copy('s below --create');
  await copy('s limited --create --limit 4');
  await fill('s', 'bc');
  await copy('s at');
  await fill('idle', 'a');
  const following = copy('idle running --follow --limit 3');
  await expect.poll(() => texts('running'), { timeout: 30_000 }).toBe('a');
  const backup = join(folder.path, 'backup');
  await copyStore(source.data, backup, { signal: new AbortController().signal });
  await fill('s', 'x');
  await copy('s past --create');
  await copy('s passed --create --key a');
  const overtaken = copy('s overtaken --create --follow');
  await expect.poll(() => texts('overtaken').catch(String), { timeout: 30_000 }).toBe('abcx');
  await source.close();
  source = await startServer({ data: backup, port: Number(new URL(url).port) });

  const expectStopped = async () => {
    for (const words of ['s past', 's passed --key a'])
      expect(await copy(words)).toMatchObject({
        code: 1,
        err: expect.stringMatching(/was restored.*reached offset 4.*--from 3/),
      });
  };
  await expectStopped();
  expect((await overtaken).err).toMatch(/was restored.*--from 3/);
  for (const letters of ['de', 'fg']) {
    await fill('s', letters);
    await fill('idle', letters);
    for (const words of ['s below', 's at', 's limited --limit 4'])
      expect(await copy(words)).toMatchObject({ code: 0, err: '' });
  }
  await expectStopped();
  expect((await following).code).toBe(0);
  expect({
    below: await texts('below'),
    at: await texts('at-0', 'at-1'),
    limited: await texts('limited'),
    running: await texts('running'),
    past: await texts('past'),
  }).toEqual({ below: 'abcdefg', at: 'abcdefg', limited: 'abcd', running: 'ade', past: 'abcx' });
  expect(await copy('s past --from 3')).toMatchObject({ code: 0, err: '' });
});
