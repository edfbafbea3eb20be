/**
 * Serializes the pipelined requests of a connection. Otherwise publishes could be reordered, and a client that
 * never reads could make the server buffer gigabytes of responses.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

type Handle = (incoming: IncomingMessage, outgoing: ServerResponse) => void;

export function inOrder(handle: Handle): Handle {
  const last = new WeakMap<Socket, ServerResponse>();
  return (incoming, outgoing) => {
    const { socket } = incoming;
    const before = last.get(socket);
    last.set(socket, outgoing);
    if (before === undefined || before.writableFinished) {
      handle(incoming, outgoing);
      return;
    }
    before.once('close', () => {
      if (!socket.destroyed) handle(incoming, outgoing);
    });
  };
}

export interface ResponseOrder {
  /**
   * Sends a parser error after the pending responses, if possible. Sent earlier, it would be mistaken for the
   * response to an earlier request.
   */
  afterPending(socket: Socket, respond: () => void): void;
}

export function watchResponseOrder(server: Server): ResponseOrder {
  const last = new WeakMap<Socket, ServerResponse>();
  const waiting = new WeakSet<Socket>();
  server.on('request', (incoming, outgoing) => last.set(incoming.socket, outgoing));

  function afterPending(socket: Socket, respond: () => void): void {
    const before = last.get(socket);
    if (before === undefined || !socket.writable) respond();
    else if (!before.req.complete) respondDuringBody(socket, before, respond);
    else if (before.writableFinished) respond();
    else if (!waiting.has(socket)) {
      // Further data triggers more parser errors; respond only once.
      waiting.add(socket);
      before.once('close', respond);
    }
  }
  return { afterPending };
}

/** The error is in the body of the current request, whose response may have started. */
function respondDuringBody(socket: Socket, own: ServerResponse, respond: () => void): void {
  const isFirst = own.socket !== null;
  if (own.headersSent) socket.end();
  else if (isFirst) respond();
  else socket.destroy();
}
