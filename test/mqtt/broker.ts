/** In-process MQTT listeners over the test API, and a client that sends and expects single packets. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { generate, parser } from 'mqtt-packet';
import { expect, onTestFinished } from 'vitest';
import { StoreError } from '../../lib/ports/store-error.ts';
import { listenMqtt } from '../../lib/protocols/mqtt/listener.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { Presence } from '../../lib/services/subscriptions/presence.ts';
import { until } from '../amqp/broker.ts';

export const STORES = ['embedded', 'aws'];

/** A server with its own services. `cut(true)` makes it lose the store, and `calls` lists its use of it. `before` precedes each call. */
export async function startServer(api, options = {}) {
  const state = { isCut: false, calls: [] };
  const store = { ...api.components };
  for (const name of ['log', 'catalog', 'consumers', 'groups', 'smallItems'])
    store[name] = new Proxy(store[name], {
      get:
        (port, key) =>
        async (...args) => {
          if (state.isCut)
            throw new StoreError('unreachable', { kind: 'unavailable', sideEffects: 'none' });
          if (options.before) await options.before(`${name}.${key}`, ...args);
          state.calls.push(`${name}.${key}`);
          return await port[key](...args);
        },
    });
  const components = createComponents({ ...api.components, store, defer: globalThis.setImmediate });
  const ownsStore = api.http.about.store === 'embedded';
  const shared = { ...api.http, components, ownsStore, ...options };
  const presence = new Presence(shared);
  await presence.start();
  const listener = await listenMqtt({
    host: '127.0.0.1',
    port: 0,
    takeTurn: setImmediate,
    checkOrigin: () => {},
    presence,
    ...shared,
  }).catch((error) => presence.stop().then(() => Promise.reject(error)));
  const close = () => {
    state.closed ??= listener.close().then(() => presence.stop());
    return state.closed;
  };
  onTestFinished(close);
  const { port } = listener.address;
  return {
    port,
    presence,
    close,
    calls: state.calls,
    cut: (isCut) => Object.assign(state, { isCut }),
    connect: (clientId, fields) => new Client(port).logIn(clientId, fields),
    /** `asked` are the properties of the CONNECT. */
    connect5: (clientId, asked, fields) =>
      new Client(port, 5).logIn(clientId, { clean: !clientId, properties: asked, ...fields }),
    resume: (clientId, fields) => new Client(port).logIn(clientId, { clean: false, ...fields }),
  };
}

export class Client {
  /** Received packets other than PUBLISH. */
  packets = [];
  messages = [];
  acknowledges = true;
  #lastId = 0;

  constructor(port, protocolVersion = 4) {
    this.options = { protocolVersion };
    this.socket = connect({ host: '127.0.0.1', port, noDelay: true }).on('error', () => {});
    this.closed = new Promise((resolve) => this.socket.once('close', resolve));
    const packets = parser(this.options).on('packet', (packet) => {
      if (packet.cmd !== 'publish') return void this.packets.push(packet);
      this.messages.push({ ...packet, text: String(packet.payload) });
      if (packet.qos > 0 && this.acknowledges) this.acknowledge(packet);
    });
    this.socket.on('data', (chunk) => packets.parse(chunk));
    onTestFinished(() => this.socket.destroy());
  }

  send(...packets) {
    this.socket.write(Buffer.concat(packets.map((packet) => generate(packet, this.options))));
  }

  /** Undefined if the connection closes first. */
  async next() {
    await until(() => expect(this.packets.length > 0 || this.socket.destroyed).toBe(true));
    return this.packets.shift();
  }

  async logIn(clientId, fields) {
    this.send({ cmd: 'connect', clientId, ...this.options, ...fields });
    const { returnCode, reasonCode, sessionPresent, properties } = (await this.next()) ?? {};
    return Object.assign(this, { returnCode, reasonCode, sessionPresent, properties });
  }

  async subscribe(filters, qos = 1, { id, ...options } = {}) {
    const subscriptions = [filters].flat().map((topic) => ({ topic, qos, ...options }));
    this.send({
      cmd: 'subscribe',
      messageId: ++this.#lastId,
      subscriptions,
      properties: { subscriptionIdentifier: id },
    });
    return (await this.next()).granted;
  }

  /** Resolves with the number of PUBACKs. */
  async publish(topic, payloads, fields) {
    const packets = [...payloads].map((payload) => ({
      cmd: 'publish',
      topic,
      payload,
      qos: 1,
      messageId: ++this.#lastId,
      ...fields,
    }));
    this.send(...packets);
    let count = 0;
    for (const { qos } of packets) if (qos > 0 && (await this.next())?.cmd === 'puback') count++;
    return count;
  }

  acknowledge({ messageId }) {
    this.send({ cmd: 'puback', messageId });
  }

  async take(count) {
    await until(() => expect(this.messages.length).toBeGreaterThanOrEqual(count));
    return this.messages.splice(0, count);
  }

  async text(count) {
    return (await this.take(count)).map(({ text }) => text).join('');
  }

  async leave(fields) {
    this.send({ cmd: 'disconnect', ...fields });
    await once(this.socket, 'close');
  }
}

export async function depthOf(api, clientId) {
  return (await api.call(`GET /v1/queues/mqtt.${clientId}`)).json().depth;
}

export function drops(api) {
  return api.warnings.filter(({ event }) => event === 'messages_dropped');
}
