import { getEventListeners, once } from 'node:events';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { writeLive } from '../../../lib/protocols/http/read/live-body.ts';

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
  // Node decides where a chunk ends.
  const [, ...chunks] = `\r\n${await served(writeMixed)}`.split(/\r\n[0-9a-f]+\r\n/);

  expect(chunks.join('')).toBe(`abc${LARGE}${'d'.repeat(24)}ä\r\n`);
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

test('LR30: the idle timeout spares a quiet reader, and drops it once it takes nothing', async () => {
  await using server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const reader = connect(server.address().port, '127.0.0.1').pause();
  using _ = { [Symbol.dispose]: () => reader.destroy() };
  reader.write('GET / HTTP/1.1\r\nhost: localhost\r\n\r\n');
  const [{ socket }, outgoing] = await once(server, 'request');
  const probing = vi.spyOn(socket, 'setKeepAlive');
  const published = Promise.withResolvers();
  const ended = writeLive(outgoing.writeHead(200), {
    closing: new AbortController().signal,
    async run(signal, write) {
      await published.promise;
      while (!signal.aborted) await (write(LARGE) ?? setImmediate());
    },
  });

  await once(socket.setTimeout(20), 'timeout');
  expect(socket.destroyed).toBe(false);
  expect(probing).toHaveBeenCalledWith(true, 60_000);
  published.resolve();
  await ended;
  expect(socket.destroyed).toBe(true);
});
