import { runInNewContext } from 'node:vm';
import { build } from 'esbuild';
import { expect, test } from 'vitest';
import { prepareMessage } from '../../lib/client/publish/outgoing-message.ts';
import { ClientError } from '../../lib/client/shared/client-error.ts';
import { Message } from '../../lib/client/shared/message.ts';
import { Nack, rejectionOf } from '../../lib/client/work/nack.ts';

test('LR12: the classes of another bundle count as the client’s own', async () => {
  const contents = ['work/nack', 'shared/message', 'shared/client-error']
    .map((name) => `export * from './${name}.ts';`)
    .join('');
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: `${import.meta.dirname}/../../lib/client` },
    bundle: true,
    minify: true,
    globalName: 'copy',
    write: false,
  });
  const copy = runInNewContext(`${outputFiles[0].text};copy`, { TextDecoder, TextEncoder });
  const place = { offset: 0, timestamp: 0 };
  const record = { body: Buffer.from('1'), contentType: 'a/b', headers: Buffer.from('{"n":1.50}') };
  class Later extends Nack {}

  expect(rejectionOf(new copy.Nack('closed', { delay: '1h' }))).toEqual({
    reason: 'closed',
    delay: '1h',
    errorType: 'Nack',
  });
  expect(copy.invalid('a', 'b') instanceof ClientError).toBe(true);
  expect(prepareMessage(new copy.Message(place, record))).toEqual(
    prepareMessage(new Message(place, record)),
  );
  expect([new Later(''), new Nack(''), null].map((one) => one instanceof Later)).toEqual([
    true,
    false,
    false,
  ]);
});

test.each([
  ['declined', { message: 'declined', code: 402 }],
  ['fetch failed', new TypeError('fetch failed', { cause: new Error('reset') })],
  [
    'fetch failed (ECONNREFUSED)',
    new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } }),
  ],
  ['connect EPIPE', new Error('connect EPIPE', { cause: { code: 'EPIPE' } })],
  ['E402', { message: 'declined', toString: () => 'E402' }],
])('LR12: a thrown object has the reason %j', (reason, thrown) => {
  expect(rejectionOf(thrown).reason).toBe(reason);
});
