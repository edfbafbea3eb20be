/** Opens thousands of connections as fast as the server accepts them. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** Stays below the listen backlog, beyond which connections are refused. */
const OPENED_AT_A_TIME = 100;

export class Crowd implements Disposable {
  readonly sockets: Socket[] = [];

  static async open(port: number, count: number): Promise<Crowd> {
    const crowd = new Crowd();
    while (crowd.sockets.length < count) {
      const some = Array.from({ length: Math.min(OPENED_AT_A_TIME, count - crowd.sockets.length) });
      crowd.sockets.push(...(await Promise.all(some.map(() => openSocket(port)))));
    }
    return crowd;
  }

  write(text: string | Uint8Array): void {
    for (const socket of this.sockets) socket.write(text);
  }

  [Symbol.dispose](): void {
    for (const socket of this.sockets) socket.destroy();
  }
}

/** Reads nothing until a listener is attached. Errors are ignored, because the server may close the connection. */
async function openSocket(port: number): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1' });
  await once(socket, 'connect');
  socket.on('error', () => undefined);
  return socket;
}

const head = (line: string, headers = '') => `${line} HTTP/1.1\r\nhost: 127.0.0.1\r\n${headers}`;
export const get = (path: string) => `${head(`GET /v1/streams/${path}`)}\r\n`;
export const post = (stream: string, bytes: number) =>
  head(`POST /v1/streams/${stream}/messages?create=true`, `content-length: ${bytes}\r\n\r\n`);
