import { getEventListeners, once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { writeLive } from '../../../lib/http/read/live-body.ts';

/** Serves one live body, and returns everything that a raw client receives after the headers. */
async function served(run, { version = '1.1', whilePaused = async () => {} } = {}) {
  const closing = new AbortController().signal;
  await using server = createServer((_, outgoing) =>
    writeLive(outgoing.writeHead(200), { closing, run }),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const socket = connect(server.address().port, '127.0.0.1').pause();
  socket.write(`GET / HTTP/${version}\r\nhost: localhost\r\nconnection: close\r\n\r\n`);
  await whilePaused();
  const response = await text(socket);
  expect(getEventListeners(closing, 'abort')).toEqual([]);
  return response.slice(response.indexOf('\r\n\r\n') + 4);
}

const LARGE = 'x'.repeat(20_000);
const latin1 = (text) => Buffer.from(text).toString('latin1');

async function writeMixed(_signal, write) {
  for (const event of ['abc', [Buffer.from(LARGE)], '', 'd'.repeat(24) + latin1('ä')])
    await write(event);
}

test('LR3: small and large events are sent as chunks, in order', async () => {
  expect(await served(writeMixed)).toBe(
    `3\r\nabc\r\n4e20\r\n${LARGE}\r\n1a\r\n${'d'.repeat(24)}ä\r\n0\r\n\r\n`,
  );
});

test('LR3: an HTTP/1.0 client gets the events without chunk framing', async () => {
  expect(await served(writeMixed, { version: '1.0' })).toBe(`abc${LARGE}${'d'.repeat(24)}ä`);
});

test('LR5: small events wait for a client that does not read, and continue when it does', async () => {
  const blocked = Promise.withResolvers();
  const run = async (_signal, write) => {
    let waiting = null;
    for (let count = 0; count < 20_000 && !waiting; count++) waiting = write('x'.repeat(4_000));
    blocked.resolve(Boolean(waiting));
    await waiting;
    await write([Buffer.from('last')]);
  };
  const body = await served(run, { whilePaused: () => blocked.promise });

  expect(await blocked.promise).toBe(true);
  expect(body.slice(-14)).toBe('4\r\nlast\r\n0\r\n\r\n');
});
