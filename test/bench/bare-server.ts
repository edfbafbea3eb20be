/**
 * The baseline: a minimal node:http server that reads a body and responds. With `--sync` it first appends the bodies
 * to one file by group commit, which is the least that a durable server must do, and then sends them to every
 * connection that has sent a GET. With `--full` it has the timeouts, response headers and response body of Varve.
 * With `--relay URL` it also posts each synced body to that URL, signed, ten at a time.
 */
import { createHmac, randomUUID } from 'node:crypto';
import { open } from 'node:fs/promises';
import { createServer, request as post } from 'node:http';
import { join } from 'node:path';

const RESULT = '{"start":1}';
const STREAM_ID = '0'.repeat(32);
const folder = process.argv[process.argv.indexOf('--data') + 1];
const isFull = process.argv.includes('--full');
const file =
  process.argv.includes('--sync') && (await open(join(folder, `bare-${process.pid}.log`), 'as'));

let [bodies, responses] = [[], []];
let isCommitting = false;
const followers = new Set();

let next = 0;

const relayUrl =
  process.argv.includes('--relay') && process.argv[process.argv.indexOf('--relay') + 1];
const unrelayed = [];
let freeSlots = 10;

function relay() {
  for (; freeSlots > 0 && unrelayed.length > 0; freeSlots--) {
    const [body, id, timestamp] = [unrelayed.shift(), next++, Math.floor(Date.now() / 1_000)];
    const hmac = createHmac('sha256', STREAM_ID).update(`${id}.${timestamp}.`).update(body);
    const headers = {
      'content-type': 'application/json',
      'webhook-id': id,
      'webhook-timestamp': timestamp,
      'webhook-signature': `v1,${hmac.digest('base64')}`,
    };
    post(relayUrl, { method: 'POST', headers }, (response) =>
      response.resume().on('end', relayed),
    ).end(body);
  }
}

function relayed() {
  freeSlots++;
  relay();
}

function respondInFull(response) {
  const [start, end, timestamp] = [next, ++next, Date.now()];
  const counts = { stored: 1, duplicates: 0, timestamp, held: [], stream_id: STREAM_ID };
  const text = JSON.stringify({ start, end, tail: end, ...counts });
  response.writeHead(200, {
    'x-request-id': randomUUID(),
    'x-content-type-options': 'nosniff',
    'cross-origin-resource-policy': 'same-origin',
    'cache-control': 'no-store',
    'server-timing': `store;dur=${start % 10}.000, total;dur=${end % 10}.000`,
    'content-type': 'application/json',
    'content-length': text.length,
  });
  response.end(text);
}

function respond(response) {
  response.writeHead(200, { 'content-type': 'application/json', 'content-length': RESULT.length });
  response.end(RESULT);
}

async function commit() {
  while (responses.length > 0) {
    const [bytes, parts, group] = [Buffer.concat(bodies), bodies, responses];
    [bodies, responses] = [[], []];
    await file.write(bytes);
    group.forEach(isFull ? respondInFull : respond);
    if (followers.size > 0) broadcast(bytes);
    if (relayUrl && unrelayed.push(...parts)) relay();
  }
  isCommitting = false;
}

function follow({ socket }) {
  followers.add(socket.once('close', () => followers.delete(socket)));
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
}

function broadcast(bytes) {
  const event = Buffer.from(`data: {"text":"${bytes}"}\n\n`);
  for (const socket of followers) socket.write(event);
}

const server = createServer((request, response) => {
  if (request.method === 'GET') {
    follow(request);
    return;
  }
  if (!file) {
    request.resume().on('end', () => respond(response));
    return;
  }
  request.on('data', (body) => bodies.push(body));
  request.on('end', () => {
    responses.push(response);
    if (!isCommitting) setImmediate(commit);
    isCommitting = true;
  });
});
server.keepAliveTimeout = isFull ? 75_000 : 0;
server.setTimeout(isFull ? 60_000 : 0);
server.listen(0, '127.0.0.1', () => {
  process.stdout.write(`listens on http://127.0.0.1:${server.address().port}\n`);
});
