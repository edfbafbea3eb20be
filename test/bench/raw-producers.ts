/** Producers that write prepared frames, so that the server and not the client limits their rate. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import {
  type Frame,
  FrameReader,
  FrameWriter,
  PROTOCOL_HEADER,
} from '../../lib/protocols/amqp/codec/frames.ts';
import { decodeMethod } from '../../lib/protocols/amqp/codec/methods.ts';
import { toOutgoing } from '../../lib/protocols/amqp/message-mapping.ts';
import {
  encodeFrame,
  FrameSplitter,
  type WriteFields,
} from '../../lib/protocols/stream/codec/frames.ts';
import { CODE, KEY, RESPONSE } from '../../lib/protocols/stream/codec/protocol.ts';
import { application, data, message, string } from '../stream/sections.ts';
import type { ServerProcess } from '../support/server-process.ts';

/** The defaults of the Java stream client. */
export const WINDOW_MESSAGES = 10_000;
const FRAME_MESSAGES = 100;

const LOGIN = '\0guest\0guest';
const HEADERS = { region: 'eu', tenant: 't42', type: 'paid', source: 'shop' };
const BODIES = Array.from({ length: WINDOW_MESSAGES }, () => randomBytes(256));

export interface Producer {
  /** Sends a multiple of 100 messages, at most one window. Resolves when all are confirmed. */
  send(count: number): Promise<void>;
  close(): void;
}

let streamWindow: Buffer | undefined;
const amqpWindows = new Map<string, Buffer>();

function encodeStreamWindow(): Buffer {
  const entries = Object.entries(HEADERS).map(([name, value]) => [name, string(value)]);
  const metadata = application(Object.fromEntries(entries));
  const frames: Buffer[] = [];
  for (let id = 0; id < WINDOW_MESSAGES;) {
    const bodies = BODIES.slice(id, id + FRAME_MESSAGES);
    const frame = encodeFrame(KEY.publish, (fields) =>
      fields
        .uint(1, 0)
        .list(bodies, (body) => fields.int64(id++).prefixed(4, message(metadata, data(body)))),
    );
    frames.push(frame);
  }
  return Buffer.concat(frames);
}

export async function openStreamProducer(server: ServerProcess, stream: string): Promise<Producer> {
  streamWindow ??= encodeStreamWindow();
  const socket = connect({ port: server.streamPort, host: '127.0.0.1', noDelay: true });
  const frames = new FrameSplitter(2 ** 24);
  let unconfirmed = 0;
  const take = (frame: Buffer): boolean => {
    const key = frame.readUInt16BE(0);
    if (key === KEY.publishConfirm) {
      unconfirmed -= frame.readUInt32BE(5);
      if (unconfirmed === 0) socket.emit('confirmed');
    } else if (key >= RESPONSE && frame.readUInt16BE(8) === CODE.ok) socket.emit('answered');
    else if (key !== KEY.tune) socket.destroy(new Error(`unexpected frame ${key}`));
    return true;
  };
  socket.on('data', (chunk: Buffer) => frames.read(chunk, take));
  failOnEnd(socket);
  const request = async (key: number, write: WriteFields): Promise<void> => {
    socket.write(encodeFrame(key, (fields) => write(fields.uint(4, 1))));
    await once(socket, 'answered');
  };
  await request(KEY.saslAuthenticate, (fields) => fields.text('PLAIN').prefixed(4, LOGIN));
  socket.write(encodeFrame(KEY.tune, (fields) => fields.uint(4, 0).uint(4, 0)));
  await request(KEY.open, (fields) => fields.text('/'));
  await request(KEY.declarePublisher, (fields) => fields.uint(1, 0).text('').text(stream));
  return {
    async send(count) {
      unconfirmed = count;
      socket.write(firstOf(streamWindow, count));
      await once(socket, 'confirmed');
    },
    close: () => socket.destroy(),
  };
}

function encodeAmqpWindow(routingKey: string): Buffer {
  const { properties } = toOutgoing({
    body: BODIES[0],
    contentType: 'application/octet-stream',
    headers: Buffer.from(JSON.stringify(HEADERS)),
  });
  const frames = new FrameWriter();
  for (const body of BODIES)
    frames.method(1, { name: 'basic.publish', routingKey }, { properties, body });
  return frames.take();
}

export async function openAmqpProducer(server: ServerProcess, stream: string): Promise<Producer> {
  const window = amqpWindows.get(stream) ?? encodeAmqpWindow(stream);
  amqpWindows.set(stream, window);
  const port = Number(new URL(server.amqpUrl).port);
  const socket = connect({ port, host: '127.0.0.1', noDelay: true });
  const frames = new FrameReader();
  let sent = 0;
  const take = ({ payload }: Frame): void => {
    const method = decodeMethod(payload);
    if (/nack|close/.test(method.name)) socket.destroy(new Error(JSON.stringify(method)));
    else if (method.name !== 'basic.ack') socket.emit('answered');
    else if (method.deliveryTag === sent) socket.emit('confirmed');
  };
  socket.on('data', (chunk: Buffer) => frames.read(chunk, take));
  failOnEnd(socket);
  const response = Buffer.from(LOGIN);
  for (const request of [
    new FrameWriter().bytes(PROTOCOL_HEADER),
    new FrameWriter().method(0, { name: 'connection.start-ok', mechanism: 'PLAIN', response }),
    new FrameWriter()
      .method(0, { name: 'connection.tune-ok' })
      .method(0, { name: 'connection.open', virtualHost: '/' }),
    new FrameWriter().method(1, { name: 'channel.open' }),
    new FrameWriter().method(1, { name: 'confirm.select' }),
  ]) {
    socket.write(request.take());
    await once(socket, 'answered');
  }
  return {
    async send(count) {
      sent += count;
      socket.write(firstOf(window, count));
      await once(socket, 'confirmed');
    },
    close: () => socket.destroy(),
  };
}

/** All messages have the same size. */
function firstOf(window: Buffer, count: number): Buffer {
  return window.subarray(0, (window.length * count) / WINDOW_MESSAGES);
}

/** The error rejects the producer's current wait. */
function failOnEnd(socket: Socket): void {
  socket.on('error', () => {});
  socket.on('end', () => socket.destroy(new Error('the server closed the connection')));
}
