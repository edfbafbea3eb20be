/** Which connections a pool closes after large requests. The benchmarks measure the memory that this saves. */
import { once } from 'node:events';
import { Agent, createServer, request } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { connectTo, createPost } from '../../lib/protocols/http/push/post.ts';
import { createConnectionPool } from '../../lib/stores/aws/sdk/connection-pool.ts';
import { limitSendBuffers } from '../../lib/system/send-buffers.ts';

const MIB = 1024 * 1024;
const BODY = Buffer.alloc(21 * MIB);

async function startPeer(beforeResponse = async () => {}) {
  const server = createServer({ keepAliveTimeout: 0 }, async (incoming, outgoing) => {
    await once(incoming.resume(), 'end');
    await beforeResponse();
    outgoing.end();
  });
  return `http://${await listen(server)}`;
}

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `127.0.0.1:${server.address().port}`;
}

/** Each peer gets its own connection. */
const startPeers = (length) => Promise.all(Array.from({ length }, () => startPeer()));

function limitedAgent(options = {}) {
  const agent = new Agent({ keepAlive: true, ...options });
  limitSendBuffers(agent);
  return agent;
}

/** Returns the connection that it used, and rejects unless the response arrives. */
async function send(agent, url, mib) {
  const sent = request(url, { method: 'PUT', agent }).end(BODY.subarray(0, mib * MIB));
  const [response] = await once(sent, 'response');
  const { socket } = response;
  await once(response.resume(), 'end');
  await setImmediate();
  return socket;
}

test.for([
  { name: 'four of the largest publishes', peers: [0, 1, 2, 3], mib: [4, 4, 4, 4], closed: [] },
  { name: 'many on one connection', peers: [0, 0, 0, 0], mib: [6, 7, 8, 8], closed: [] },
  { name: 'too much in total', peers: [0, 1, 2, 3], mib: [8, 8, 8, 8], closed: [0, 1] },
  { name: 'a repeated large request', peers: [0, 1, 0, 2], mib: [8, 8, 8, 8], closed: [1] },
  { name: 'a small request in between', peers: [0, 1, 0, 2], mib: [8, 8, 0, 8], closed: [0] },
  { name: 'a smaller request later', peers: [0, 0, 1], mib: [12, 1, 12], closed: [0] },
  { name: 'a larger request later', peers: [0, 1, 1], mib: [12, 1, 12], closed: [0] },
  { name: 'an old small request', peers: [0, 1, 2], mib: [0.06, 12, 12], closed: [1] },
  { name: 'one above the limit', peers: [0, 1], mib: [8, 21], closed: [1] },
])('DR11: $name closes the connections $closed', async ({ peers, mib, closed }) => {
  const agent = limitedAgent();
  const urls = await startPeers(4);
  const sockets = [];

  for (const [step, peer] of peers.entries()) {
    const socket = await send(agent, urls[peer], mib[step]);
    sockets[peer] ??= socket;
  }

  expect(sockets.flatMap(({ destroyed }, peer) => (destroyed ? [peer] : []))).toEqual(closed);
});

test('DR11: a connection in use closes only after its response', async () => {
  const agent = limitedAgent();
  let gate: PromiseWithResolvers<void> | undefined;
  const slow = await startPeer(() => gate?.promise);
  const socket = await send(agent, slow, 12);
  gate = Promise.withResolvers();
  const waiting = send(agent, slow, 0);

  await send(agent, await startPeer(), 12);
  expect(socket.destroyed).toBe(false);
  gate.resolve();

  expect(await waiting).toBe(socket);
  expect(socket.destroyed).toBe(true);
});

test('DR11: requests that wait for a connection get a new one', async () => {
  const agent = limitedAgent({ maxSockets: 1 });
  const url = await startPeer();

  const sockets = await Promise.all([21, 21, 0].map((mib) => send(agent, url, mib)));

  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, true, false]);
});

test('DR11: no request gets a connection that has just been closed', async () => {
  const agent = limitedAgent();
  const [first, second] = await startPeers(2);
  await Promise.all([send(agent, first, 0), send(agent, first, 0)]);
  const closed = await send(agent, first, 12);
  const next = new Promise((resolve) => agent.once('free', () => resolve(send(agent, first, 0))));

  const [socket] = await Promise.all([next, send(agent, second, 12)]);

  expect([closed.destroyed, socket.destroyed]).toEqual([true, false]);
});

test('DR11: a closed connection no longer counts', async () => {
  const agent = limitedAgent();
  const [first, second] = await startPeers(2);
  const kept = await send(agent, first, 8);
  await once((await send(agent, second, 8)).destroy(), 'close');

  await send(agent, second, 8);

  expect(kept.destroyed).toBe(false);
});

test('DR11: the limit applies to TLS connections to AWS', async () => {
  const { httpsAgent } = createConnectionPool({ nowMs: () => 0 }).agents;
  // A pre-shared key needs no certificate.
  const psk = Buffer.alloc(32, 1);
  httpsAgent.options.pskCallback = () => ({ psk, identity: 'test' });
  httpsAgent.options.checkServerIdentity = () => undefined;
  const server = createTlsServer({ pskCallback: () => psk }, (incoming, outgoing) =>
    incoming.resume().on('end', () => outgoing.end()),
  );
  const url = `https://${await listen(server)}`;

  expect((await send(httpsAgent, url, 4)).destroyed).toBe(false);
  expect((await send(httpsAgent, url, 21)).destroyed).toBe(true);
});

test('DR11: the limit applies to connections to push targets', async () => {
  const sockets = [];
  const post = createPost({
    addressesOf: async () => ['127.0.0.1'],
    connect(peer) {
      sockets.push(connectTo(peer));
      return sockets.at(-1);
    },
    idleMsMax: 60_000,
    nowMs: () => 0,
  });
  const { signal } = new AbortController();

  for (const url of await startPeers(5)) {
    const call = { url: new URL(url), headers: {}, body: BODY.subarray(0, 4 * MIB), signal };
    expect(await post(call)).toMatchObject({ status: 200 });
  }
  await setImmediate();

  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true, false, false, false, false]);
});
