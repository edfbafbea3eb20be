/** `varve copy` beside 0.5.0: its command's copies continue, and its server skips nothing unnoticed. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { startServer } from '../../lib/cli/start-server.ts';
import { type Client, connect } from '../../lib/client/connect.ts';
import { runCli } from '../support/cli.ts';
import { startServerProcess } from '../support/server-process.ts';
import { isUnavailable, unpackRelease } from './released-build.ts';

const RELEASE = '970bc4ec';
const SLOW = { timeout: 120_000 };

async function texts(client: Client, stream: string): Promise<string> {
  return (await Array.fromAsync(client.read({ stream }))).map((one) => one.text()).join('');
}

test('CP2 CP6: the commands of 0.5.0 and of today continue each other', SLOW, async ({ skip }) => {
  if (isUnavailable(RELEASE)) skip('needs the Git history');
  using released = unpackRelease(RELEASE);
  await using server = await startServer();
  const client = connect({ url: server.url });
  const entry = join(released.path, 'lib/cli/varve.ts');
  const older = (words: string[]) => promisify(execFile)(process.execPath, [entry, ...words]);
  await client.superStream('parts').declare({ partitions: 3 });
  await client.stream('whole').declare();

  for (const [letters, run] of [
    ['abx', older],
    ['xcdx', runCli],
    ['efx', older],
    ['g', runCli],
  ] as const) {
    await client.stream('s').publish(
      [...letters].map((text) => ({ text, key: text, headers: { take: text !== 'x' } })),
      { create: true },
    );
    for (const destination of ['whole', 'parts'])
      await run(['copy', 's', destination, '-H', 'take=true', '--url', server.url]);
  }

  expect(await texts(client, 'whole')).toBe('abcdefg');
  const parts = await Promise.all([0, 1, 2].map((number) => texts(client, `parts-${number}`)));
  expect([...parts.join('')].sort().join('')).toBe('abcdefg');
});

test(
  'CP5: a copy to 0.5.0 stops before it could skip, and warns of headers',
  SLOW,
  async ({ skip }) => {
    if (isUnavailable(RELEASE)) skip('needs the Git history');
    using released = unpackRelease(RELEASE);
    const entry = join(released.path, 'lib/server.ts');
    const server = await startServerProcess({ data: join(released.path, 'data'), entry });
    try {
      const client = connect({ url: server.url, onWarning() {} });
      const copy = (words: string) => runCli(`copy ${words} --url ${server.url}`);
      const deduplication = { header: 'id' };
      await client.stream('whole').declare({ deduplication });
      await client.superStream('parts').declare({ partitions: 1, deduplication });
      await client.stream('s').publish({ text: 'a', key: 'k' }, { create: true });
      for (const words of ['s whole', 's parts', 's none --create --key other'])
        expect(await copy(words)).toMatchObject({ code: 0, err: '' });

      for (const body of 'bc')
        await fetch(`${server.url}/v1/streams/s/messages?key=k`, {
          method: 'POST',
          headers: { 'Varve-Header-Id': '1' },
          body,
        });
      await client.stream('unique').declare({ deduplication });
      expect((await copy('s unique')).code).toBe(0);
      expect(await texts(client, 'unique')).toBe('ab');

      await client.stream('s').update({ deduplication });
      for (const words of ['s whole', 's parts'])
        expect(await copy(words)).toMatchObject({
          code: 1,
          err: expect.stringMatching(/deduplicates by id.*offset 1; upgrade the destination/),
        });
      expect([await texts(client, 'whole'), await texts(client, 'parts-0')]).toEqual(['a', 'a']);

      await client.stream('whole').update({ deduplication: null });
      expect(await copy('s whole')).toMatchObject({
        code: 0,
        err: expect.stringContaining('match there only in lower case'),
      });
      expect(await texts(client, 'whole')).toBe('abc');
    } finally {
      await server.end();
    }
  },
);
