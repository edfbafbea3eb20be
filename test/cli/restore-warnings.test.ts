import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Context } from '../../lib/cli/shared/context.ts';

test('O23: a command that keeps running warns of each restore', async () => {
  const messages = ['offset 10 was taken back to 5', 'offset 13 was taken back to 5'];
  const responses = messages.map((message) =>
    Response.json({ warnings: [{ code: 'stream_restored', field: 'from', message }] }),
  );
  vi.stubGlobal('fetch', async () => responses.shift());
  onTestFinished(() => void vi.unstubAllGlobals());
  const stderr = new PassThrough();
  const { client } = new Context({ stderr, env: { VARVE_URL: 'http://127.0.0.1:1' } }, {});
  for (const _ of messages) await client.stream('s').describe();

  expect(await text(stderr.end())).toBe(messages.map((one) => `varve: warning: ${one}\n`).join(''));
});
