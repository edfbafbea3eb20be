/**
 * The baseline: a minimal node:http server that reads a body and responds. With `--sync` it first appends the bodies
 * to one file by group commit, which is the least that a durable server must do, and then sends them to every
 * connection that has sent a GET.
 */
import { open } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';

const RESULT = '{"start":1}';
const folder = process.argv[process.argv.indexOf('--data') + 1];
const file = process.argv.includes('--sync') && (await open(join(folder, 'bare.log'), 'as'));

let [bodies, responses] = [[], []];
let isCommitting = false;
const followers = new Set();

function respond(response) {
  response.writeHead(200, { 'content-type': 'application/json', 'content-length': RESULT.length });
  response.end(RESULT);
}

async function commit() {
  while (responses.length > 0) {
    const [bytes, group] = [Buffer.concat(bodies), responses];
    [bodies, responses] = [[], []];
    await file.write(bytes);
    group.forEach(respond);
    if (followers.size > 0) broadcast(bytes);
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
server.keepAliveTimeout = 0;
server.listen(0, '127.0.0.1', () => {
  process.stdout.write(`listens on http://127.0.0.1:${server.address().port}\n`);
});
