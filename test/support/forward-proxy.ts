/** A proxy on loopback that takes every request and tunnel to one port, whatever host they name. */
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';

export async function startProxy(port: number) {
  const targets: string[] = [];
  const sockets = new Set();
  const server = createServer((incoming, outgoing) => {
    const { method, headers, url } = incoming;
    targets.push(url);
    const path = url.replace(/^http:\/\/[^/]+/, '');
    const forwarded = request(
      { host: '127.0.0.1', port, method, path, headers, agent: false },
      (response) => response.pipe(outgoing.writeHead(response.statusCode, response.headers)),
    );
    incoming.pipe(forwarded).on('error', () => outgoing.destroy());
  });
  server.on('connection', (socket) => sockets.add(socket));
  server.on('connect', ({ url }, socket) => {
    targets.push(url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => socket.destroy());
  });
  // Stands for the firewall, which lets no direct connection through.
  const blocked = createServer().on('connection', (socket) => socket.resetAndDestroy());
  for (const one of [server, blocked]) await once(one.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${server.address().port}`,
    /** Reaches the port only through the proxy. */
    blockedHost: `127.0.0.1:${blocked.address().port}`,
    targets,
    [Symbol.dispose]() {
      for (const socket of sockets) socket.destroy();
      server.close();
      blocked.close();
    },
  };
}
