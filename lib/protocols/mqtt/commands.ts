/** Runs a client's publishes and changes of subscriptions, a batch at a time, and responds to them (SPEC MT3 to MT5, MT23). */
import type { IPublishPacket, ISubscribePacket, IUnsubscribePacket, Packet } from 'mqtt-packet';
import { NAME_BYTES_MAX } from '../../core/log/limits.ts';
import type { FilterRefusal, Qos, WantedSubscription } from '../../core/mqtt/client-record.ts';
import { isShared } from '../../core/mqtt/shared-subscription.ts';
import { quote } from '../../core/quote.ts';
import type { Components } from '../../services/components.ts';
import { type InvalidMessage, keepInvalid } from '../../services/mqtt/invalid-publishes.ts';
import type { Message } from '../../services/mqtt/messages.ts';
import type { Link } from '../../services/mqtt/outbox.ts';
import type { Session } from '../../services/mqtt/owned-sessions.ts';
import type { Resends, Sender } from '../../services/mqtt/resends.ts';
import type { Sessions } from '../../services/mqtt/sessions.ts';
import type { SharedLog } from '../../services/mqtt/shared-log.ts';
import { breaksProtocol, messageOf } from './message-mapping.ts';
import type { Published } from './packets.ts';
import {
  canNeverSucceed,
  FILTER_REFUSALS,
  ProtocolError,
  REASON,
  type Reason,
  reasonOf,
} from './reasons.ts';

export interface Client extends Link, Sender {
  readonly id: string | undefined;
  readonly version: number;
  /** It has set mosquitto's bridge flag. */
  readonly isBridge: boolean;
  readonly sessions: Sessions;
  respond(packet: Packet, reason?: string): void;
  report(
    event: 'mqtt_filter_refused' | 'mqtt_publish_refused',
    reason: Reason,
    topic?: string,
  ): void;
}

export interface PublishDependencies {
  readonly log: SharedLog;
  readonly resends: Resends;
  readonly components: Components;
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
        nl = client.isBridge && !isShared(topic),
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
  if (filters.some(({ filter, no_local }) => no_local && isShared(filter)))
    throw new ProtocolError('a shared subscription cannot have the option No Local');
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
  readonly #dependencies: PublishDependencies;
  readonly #client: Client;
  readonly #session: Session | undefined;
  readonly #stored = Promise.withResolvers<void>();
  readonly #messages = new Map<Message, IPublishPacket>();
  readonly #refused = new Map<Message, unknown>();
  /** In order of arrival. A QoS 2 publish has the outcome of its first copy. */
  readonly #taken: {
    packet: Packet;
    message?: Message;
    error?: unknown;
    first?: Promise<unknown>;
  }[] = [];

  constructor(dependencies: PublishDependencies, client: Client, session: Session | undefined) {
    this.#dependencies = dependencies;
    this.#client = client;
    this.#session = session;
  }

  /** Responds once everything is durable. A refusal that no response can carry is thrown after the earlier publishes. */
  async run(packets: readonly Packet[]): Promise<void> {
    try {
      for (const packet of packets) this.#take(packet);
    } finally {
      this.#stored.resolve(this.#store());
      await this.#stored.promise;
      for (const { packet, message, error, first } of this.#taken)
        this.#respond(
          packet,
          first !== undefined ? await first : (error ?? (message && this.#refused.get(message))),
        );
    }
  }

  async #store(): Promise<void> {
    const { log, components } = this.#dependencies;
    if (this.#messages.size > 0)
      await log.publish([...this.#messages.keys()], this.#client.id, (message, error) => {
        this.#refused.set(message, error);
        return this.#staysConnected(this.#messages.get(message) as IPublishPacket, error);
      });
    const invalid = this.#taken.flatMap(({ packet, message, error }) =>
      this.#toKeep(packet, error ?? (message && this.#refused.get(message))),
    );
    if (invalid.length > 0) await keepInvalid(components, invalid, log);
  }

  /** The publish, if it can never succeed and its client cannot be told. */
  #toKeep(packet: Packet, error: unknown): readonly InvalidMessage[] {
    if (packet.cmd !== 'publish' || !canNeverSucceed(error) || this.#getsReason(packet)) return [];
    const { topic, payload, skippedBytes: bytes = payload.length }: Published = packet;
    const [client, reason] = [this.#client.id ?? '', reasonOf(error).text];
    return [{ client, topic, payload: payload as Buffer, bytes, reason }];
  }

  #getsReason({ qos }: IPublishPacket): boolean {
    return this.#client.version === 5 && qos > 0;
  }

  /** Whether a refused publish gets its reason or is kept, instead of closing the connection (SPEC MT23, MT26). */
  #staysConnected(packet: IPublishPacket, error: unknown): boolean {
    if (packet.qos > 0 && !this.#session) return false;
    if (this.#getsReason(packet)) return true;
    if (!canNeverSucceed(error)) return false;
    const { topic, payload, skippedBytes }: Published = packet;
    if (packet.qos === 0 || !(skippedBytes || breaksProtocol(topic))) return true;
    return this.#dependencies.resends.isResending(this.#client, {
      topic,
      bytes: skippedBytes ?? payload.length,
      isRepeat: packet.dup,
    });
  }

  #take(packet: Packet): void {
    const { principal } = this.#client;
    const [session, id] = [this.#session, packet.messageId ?? 0];
    if (packet.cmd !== 'publish') {
      session?.received.delete(id);
      return void this.#taken.push({ packet });
    }
    const first = packet.qos === 2 ? session?.received.get(id) : undefined;
    if (first !== undefined) return void this.#taken.push({ packet, first });
    try {
      const message = messageOf(packet, principal, session?.hasNoLocal ? session.id : undefined);
      this.#messages.set(message, packet);
      this.#taken.push({ packet, message });
      if (packet.qos === 2) this.#remember(id, message);
    } catch (error) {
      if (!this.#staysConnected(packet, error)) throw error;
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
    const messageId = packet.messageId ?? 0;
    if (packet.cmd !== 'publish')
      return void this.#client.respond({ cmd: 'pubcomp', messageId, reasonCode: 0 });
    const reason = error ? this.#reportRefusal(packet, error) : undefined;
    if (packet.qos === 0 || !this.#session) return;
    const cmd = packet.qos === 1 ? 'puback' : 'pubrec';
    this.#client.respond({ cmd, messageId, reasonCode: reason?.code ?? 0 }, reason?.text);
  }

  /** Returns the reason if the client can be told. */
  #reportRefusal(packet: IPublishPacket, error: unknown): Reason | undefined {
    const reason = reasonOf(error);
    const { topic } = packet;
    if (this.#getsReason(packet)) {
      this.#client.report('mqtt_publish_refused', reason, topic.slice(0, NAME_BYTES_MAX));
      return reason;
    }
    // The first copy of a QoS 2 publish may have come over a connection of another version.
    if (!canNeverSucceed(error)) throw error;
    return undefined;
  }
}
