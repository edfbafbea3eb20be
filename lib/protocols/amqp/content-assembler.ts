/** Joins the frames of one channel into commands, and checks sizes before buffering (SPEC AM16). */
import { LARGE_BODY_BYTES_MAX, MESSAGE_BYTES_MAX } from '../../core/log/limits.ts';
import { AmqpError, preconditionFailed } from './codec/amqp-error.ts';
import { type Content, decodeContentHeader, FRAME, type Frame } from './codec/frames.ts';
import { decodeMethod, type Method, type MethodName } from './codec/methods.ts';
import type { ConnectionContext } from './context.ts';
import type { Transport } from './transport.ts';

/** Approximates the memory of a command's objects, so that empty messages count too. */
const OVERHEAD_BYTES = 512;

export interface Publish {
  readonly method: Method<'basic.publish'>;
  readonly content: Content;
  readonly bytes: number;
  /** Set on a large message. Call it once the message is stored or discarded. */
  readonly release?: (() => void) | undefined;
}

export type PlainMethod = Method<Exclude<MethodName, 'basic.publish'>>;
export type Command =
  Publish | { readonly method: PlainMethod; readonly content?: undefined; readonly bytes: number };

export class ContentAssembler {
  readonly #transport: Transport;
  readonly #bodyBytesMax: number;
  readonly #isTransactional: () => boolean;
  #method: Method<'basic.publish'> | undefined;
  #publish: Publish | undefined;
  #filled = 0;

  constructor({ transport, bodyBytesMax }: ConnectionContext, isTransactional: () => boolean) {
    this.#transport = transport;
    this.#bodyBytesMax = bodyBytesMax ?? MESSAGE_BYTES_MAX;
    this.#isTransactional = isTransactional;
  }

  /** Returns the command that this frame completes, if any. */
  add({ type, payload }: Frame): Command | undefined {
    const expected = this.#publish ? 'body' : this.#method ? 'header' : 'method';
    if (type !== FRAME[expected])
      throw new AmqpError('UNEXPECTED_FRAME', `expected a ${expected} frame`);
    if (this.#publish) this.#addBody(this.#publish.content.body, payload);
    else if (this.#method) this.#addHeader(this.#method, payload);
    else {
      const method = decodeMethod(payload);
      if (method.name !== 'basic.publish')
        return { method, bytes: payload.length + OVERHEAD_BYTES };
      this.#method = method;
    }
    const publish = this.#publish;
    if (publish?.content.body.length !== this.#filled) return undefined;
    this.#reset();
    return publish;
  }

  discard(): void {
    this.#publish?.release?.();
    this.#reset();
  }

  #reset(): void {
    this.#transport.addIncomplete(-(this.#publish?.bytes ?? 0));
    this.#method = undefined;
    this.#publish = undefined;
    this.#filled = 0;
  }

  #addHeader(method: Method<'basic.publish'>, payload: Buffer): void {
    const { bodySize, properties } = decodeContentHeader(payload);
    const limit = this.#bodyBytesMax;
    if (bodySize > limit) {
      const fix =
        limit < LARGE_BODY_BYTES_MAX ? ', which --amqp-max-message-size raises for queues' : '';
      throw preconditionFailed(
        `message size is ${bodySize} bytes; the limit is ${limit} bytes${fix}`,
      );
    }
    const bytes = bodySize + properties.length + OVERHEAD_BYTES;
    const release =
      bodySize > MESSAGE_BYTES_MAX
        ? this.#transport.admitLarge(this.#isTransactional())
        : undefined;
    this.#transport.addIncomplete(bytes);
    const content = { properties, body: Buffer.allocUnsafe(bodySize) };
    this.#publish = { method, bytes, content, release };
  }

  #addBody(body: Uint8Array, payload: Buffer): void {
    if (this.#filled + payload.length > body.length)
      throw new AmqpError('FRAME_ERROR', 'the body is longer than its content header declares');
    body.set(payload, this.#filled);
    this.#filled += payload.length;
  }
}
