/** The commands that open a connection, and the renewal of its secret (SPEC RS1, RS2). */
import type { Socket } from 'node:net';
import { quote } from '../../core/quote.ts';
import { GUEST, vhostError } from '../sockets/login.ts';
import type { FieldReader } from './codec/frames.ts';
import { clientError, highestVersion, KEY, StreamError } from './codec/protocol.ts';
import type { Address, ConnectionContext, GatewayOptions, Request } from './context.ts';

/** Clients turn features off by this number, so it is that of the RabbitMQ whose commands the gateway has. */
const COMPATIBLE_VERSION = '4.2.0';
const FRAME_BYTES = 1024 * 1024;
const HEARTBEAT_SECONDS = 60;
/** Timers overflow after 24 days. */
const HEARTBEAT_SECONDS_MAX = 86_400;

/** Behind a balancer, clients reconnect until Open and Metadata name the same address. */
export function advertisedAddress(socket: Socket, { advertised }: GatewayOptions): Address {
  const serverName = 'servername' in socket && socket.servername;
  const local = (socket.localAddress ?? '').replace(/^::ffff:/, '');
  return {
    host: advertised?.host ?? (typeof serverName === 'string' ? serverName : local),
    port: advertised?.port ?? socket.localPort ?? 0,
  };
}

export class Handshake {
  isOpen = false;
  deliverVersion = 1;
  readonly #context: ConnectionContext;
  /** Set by a successful login. */
  #mechanism: string | undefined;

  constructor(context: ConnectionContext) {
    this.#context = context;
  }

  peerProperties({ reply }: Request): void {
    const properties = {
      product: 'Varve',
      version: COMPATIBLE_VERSION,
      product_version: this.#context.version,
      platform: 'Node.js',
    };
    reply((fields) => fields.properties(properties));
  }

  saslHandshake({ reply }: Request): void {
    reply((fields) => fields.texts(this.#mechanisms));
  }

  get #mechanisms(): string[] {
    return this.#context.access ? ['PLAIN'] : ['PLAIN', 'ANONYMOUS'];
  }

  async saslAuthenticate({ fields, reply }: Request): Promise<void> {
    const { login, transport } = this.#context;
    const mechanism = fields.text();
    const isRenewal = this.#mechanism !== undefined;
    if (isRenewal && mechanism !== this.#mechanism)
      throw new StreamError('mechanismChanged', `the mechanism must stay ${this.#mechanism}`);
    if (!this.#mechanisms.includes(mechanism))
      throw new StreamError(
        'unknownMechanism',
        `the mechanism must be ${this.#mechanisms.join(' or ')}, not ${quote(mechanism)}`,
      );
    const [name, password] = mechanism === 'PLAIN' ? plainCredentials(fields) : [GUEST, GUEST];
    const principal = await login.verify(name, password).catch((cause: unknown) => {
      const refusal = clientError(cause);
      throw refusal ? new StreamError('loginFailed', refusal.message) : cause;
    });
    if (isRenewal && !login.isSameUser(principal))
      throw new StreamError('userChanged', 'the new secret must belong to the same user');
    login.principal = principal;
    this.#mechanism = mechanism;
    reply();
    if (!isRenewal)
      transport.send(KEY.tune, (tune) => tune.uint(4, FRAME_BYTES).uint(4, HEARTBEAT_SECONDS));
  }

  tune(fields: FieldReader): void {
    fields.uint(4);
    this.#context.transport.setHeartbeat(Math.min(fields.uint(4), HEARTBEAT_SECONDS_MAX));
  }

  open({ fields, reply }: Request): void {
    const { vhost, address, transport } = this.#context;
    if (this.#mechanism === undefined) throw new StreamError('accessRefused', 'log in before Open');
    const error = vhostError(fields.text(), vhost);
    if (error) throw new StreamError('noVhost', error);
    this.isOpen = true;
    transport.allowLargeFrames();
    const properties = { advertised_host: address.host, advertised_port: String(address.port) };
    reply((response) => response.properties(properties));
  }

  /** The list is in key order, because rstream finds Publish by its position. */
  exchangeCommandVersions({ fields, reply }: Request): void {
    const listed = fields.list(() => ({
      key: fields.uint(2),
      lowest: fields.uint(2),
      highest: fields.uint(2),
    }));
    if (listed.some(({ key, highest }) => key === KEY.deliver && highest >= 2))
      this.deliverVersion = 2;
    reply((response) =>
      response.list(Object.values(KEY), (key) =>
        response.uint(2, key).uint(2, 1).uint(2, highestVersion(key)),
      ),
    );
  }
}

function plainCredentials(fields: FieldReader): [name: string, password: string] {
  const [, name, password, ...rest] = fields.sized(4).toString().split('\0');
  if (name !== undefined && password !== undefined && rest.length === 0) return [name, password];
  throw new StreamError('malformedLogin', 'PLAIN needs a name and a password, each after a NUL');
}
