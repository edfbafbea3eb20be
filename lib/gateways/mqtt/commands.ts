/** Runs a client's publishes and changes of subscriptions, a batch at a time, and responds to them (SPEC MT3 to MT5, MT23). */
import type { ISubscribePacket, IUnsubscribePacket, Packet } from 'mqtt-packet';
import type { FilterRefusal, Qos, WantedSubscription } from '../../core/mqtt/client-record.ts';
import { quote } from '../../core/quote.ts';
import type { Message } from '../../services/mqtt/messages.ts';
import type { Link } from '../../services/mqtt/outbox.ts';
import type { Session } from '../../services/mqtt/owned-sessions.ts';
import type { Sessions } from '../../services/mqtt/sessions.ts';
import type { SharedLog } from '../../services/mqtt/shared-log.ts';
import { messageOf } from './message-mapping.ts';
import { FILTER_REFUSALS, REASON, type Reason, reasonOf } from './reasons.ts';

export interface Client extends Link {
  readonly id: string | undefined;
  readonly version: number;
  /** It has set mosquitto's bridge flag. */
  readonly isBridge: boolean;
  readonly sessions: Sessions;
  respond(packet: Packet, reason?: string): void;
  report(event: 'mqtt_filter_refused' | 'mqtt_publish_refused', reason: Reason): void;
}

/** By the retain handling of MQTT 5. */
const RETAINED = [undefined, 'if_new', 'never'] as const;

export async function subscribe(
  client: Client,
  session: Session,
  packets: readonly ISubscribePacket[],
): Promise<void> {
  const filters = packets.flatMap(({ subscriptions, properties }) =>
    subscriptions.map(
      ({
        topic,
        qos,
        nl = client.isBridge,
        rap = client.isBridge,
        rh = 0,
      }): WantedSubscription => ({
        filter: topic,
        qos: qos ? 1 : 0,
        retained: RETAINED[rh],
        ...(nl && { no_local: true }),
        ...(rap && { keeps_retain: true }),
        ...(properties?.subscriptionIdentifier && { id: properties.subscriptionIdentifier }),
      }),
    ),
  );
  const accept = ([...outcomes]: readonly (Qos | FilterRefusal)[]) => {
    for (const packet of packets)
      confirm(client, packet, outcomes.splice(0, packet.subscriptions.length));
  };
  await client.sessions.subscribe(session, { link: client, filters, accept });
}

/** Logs the first filter for each kind of refusal. */
function confirm(
  client: Client,
  { subscriptions, messageId = 0 }: ISubscribePacket,
  outcomes: readonly (Qos | FilterRefusal)[],
): void {
  const texts = new Map<FilterRefusal, string>();
  const granted = outcomes.map((outcome, at) => {
    if (typeof outcome === 'number') return outcome;
    const [code, reason] = FILTER_REFUSALS[outcome];
    if (!texts.has(outcome)) {
      const text = `the filter ${quote(subscriptions[at]?.topic ?? '')} is refused: ${reason}`;
      texts.set(outcome, text);
      client.report('mqtt_filter_refused', {
        code,
        text,
        ...(outcome === 'denied' && { denial: 403 }),
      });
    }
    return client.version === 5 ? code : REASON.unspecified;
  });
  client.respond({ cmd: 'suback', messageId, granted }, [...texts.values()].join('; '));
}

export async function unsubscribe(
  client: Client,
  session: Session,
  packets: readonly IUnsubscribePacket[],
): Promise<void> {
  const known = new Set(session.record.subscriptions.map(({ filter }) => filter));
  await client.sessions.unsubscribe(
    session,
    client,
    new Set(packets.flatMap((one) => one.unsubscriptions)),
  );
  if (session.link !== client) return;
  for (const { unsubscriptions, messageId = 0 } of packets) {
    const granted = unsubscriptions.map((filter) =>
      known.delete(filter) ? 0 : REASON.noSubscription,
    );
    client.respond({ cmd: 'unsuback', messageId, granted });
  }
}

/** A run of PUBLISH and PUBREL packets. Without a session, the client has left and gets no responses. */
export class Publishes {
  readonly #client: Client;
  readonly #session: Session | undefined;
  readonly #stored = Promise.withResolvers<void>();
  readonly #messages: Message[] = [];
  readonly #refused = new Map<Message, unknown>();
  /** The packets that get a response. A QoS 2 publish has the outcome of its first copy. */
  readonly #taken: {
    packet: Packet;
    message?: Message;
    error?: unknown;
    first?: Promise<unknown>;
  }[] = [];

  constructor(client: Client, session: Session | undefined) {
    this.#client = client;
    this.#session = session;
  }

  /** Responds once everything is durable. A refusal that no response can carry is thrown after the earlier publishes. */
  async run(log: SharedLog, packets: readonly Packet[]): Promise<void> {
    const client = this.#client;
    try {
      for (const packet of packets) this.#take(packet);
    } finally {
      const refuse =
        client.version === 5 && this.#session ? this.#refused.set.bind(this.#refused) : undefined;
      this.#stored.resolve(
        this.#messages.length > 0 ? log.publish(this.#messages, client.id, refuse) : undefined,
      );
      await this.#stored.promise;
      for (const { packet, message, error, first } of this.#taken)
        this.#respond(
          packet,
          first !== undefined ? await first : (error ?? (message && this.#refused.get(message))),
        );
    }
  }

  #take(packet: Packet): void {
    const { principal, version } = this.#client;
    const [session, id] = [this.#session, packet.messageId ?? 0];
    if (packet.cmd !== 'publish') {
      session?.received.delete(id);
      return void this.#taken.push({ packet });
    }
    const first = packet.qos === 2 ? session?.received.get(id) : undefined;
    if (first !== undefined) return void this.#taken.push({ packet, first });
    try {
      const message = messageOf(packet, principal, session?.hasNoLocal ? session.id : undefined);
      this.#messages.push(message);
      if (packet.qos > 0) this.#taken.push({ packet, message });
      if (packet.qos === 2) this.#remember(id, message);
    } catch (error) {
      if (version !== 5 || packet.qos === 0) throw error;
      this.#taken.push({ packet, error });
    }
  }

  /** No PUBREL follows a failure, so that frees the id. */
  #remember(id: number, message: Message): void {
    const received = this.#session?.received;
    const outcome = this.#stored.promise.then(() => this.#refused.get(message));
    const free = (error: unknown) => error && received?.get(id) === outcome && received.delete(id);
    received?.set(id, outcome);
    outcome.then(free, free);
  }

  #respond(packet: Packet, error: unknown): void {
    const reason = error ? reasonOf(error) : undefined;
    if (reason && this.#client.version !== 5) throw error;
    if (reason) this.#client.report('mqtt_publish_refused', reason);
    const cmd = packet.cmd === 'publish' ? (packet.qos === 1 ? 'puback' : 'pubrec') : 'pubcomp';
    if (this.#session)
      this.#client.respond(
        { cmd, messageId: packet.messageId ?? 0, reasonCode: reason?.code ?? 0 },
        reason?.text,
      );
  }
}
