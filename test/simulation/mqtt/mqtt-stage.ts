/** Servers that run the real MQTT services, and connections to them without sockets. */
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { startHub } from '../../../lib/services/mqtt/hub.ts';
import { openLog } from '../../../lib/services/mqtt/shared-log.ts';
import { ServerStage } from '../scenarios/server-stage.ts';

const EXPIRY_MS = 365 * 86_400_000;

export class MqttStage extends ServerStage {
  /** The wills of the accepted connections that did not send DISCONNECT. */
  readonly wills = new Set<string>();
  /** The topics of acknowledged retained messages. */
  readonly retained = new Set<string>();

  override async serve(server, shared, insist): Promise<void> {
    server.log = await insist(() => openLog(shared, EXPIRY_MS));
    server.hubs = await insist(() => startHub({ ...shared, log: server.log, expiryMs: EXPIRY_MS }));
  }

  /** `receive` returns whether the client acknowledges the message. Undefined without a CONNACK in time. */
  async connect(server, { clientId, isClean = false, receive }, patienceMs?: number) {
    const { sessions } = server.hubs.current;
    const will = `will ${this.newNumber()}`;
    const end = () =>
      link.session &&
      server.process.run(() =>
        sessions.disconnect(link.session, link).catch((error) => this.expect(error)),
      );
    const link = {
      principal: ANYONE,
      isGraceful: false,
      canSend: true,
      exceedsPacketSize: () => false,
      server,
      sessions,
      send: (message, packetId) => {
        if (!receive(message, link) || packetId === undefined) return true;
        server.process.clock.alarm(this.chance.below(300), () => {
          if (link.session.outbox.link === link) link.session.outbox.acknowledge(packetId);
        });
        return true;
      },
      close: (reason) => {
        this.expect(reason);
        if (link.canSend) end();
        link.canSend = false;
        server.links.delete(link);
      },
      leave: () => {
        link.isGraceful = true;
        this.wills.delete(will);
        link.close();
      },
    };
    server.links.add(link);
    const request = {
      clientId,
      isClean,
      link,
      will: { topic: 'will', payload: Buffer.from(will), qos: 1, retain: false },
      accept: (session, isResumed) => {
        Object.assign(link, { session, isResumed });
        this.wills.add(will);
        if (!link.canSend) end();
      },
    };
    if (await this.on(server, () => sessions.connect(request).then(() => true), patienceMs))
      return link;
    link.close();
    return undefined;
  }

  async subscribe(link, filter: string): Promise<boolean> {
    let isGranted = false;
    const accept = ([qos]) => {
      isGranted = qos === 1;
    };
    await this.on(link.server, () =>
      link.sessions.subscribe(link.session, { link, filters: [{ filter, qos: 1 }], accept }),
    );
    return isGranted;
  }

  /** Returns whether it was acknowledged. */
  async publish(topic: string, text: string, retain = false): Promise<boolean> {
    const server = this.anyServer();
    const message = { topic, payload: Buffer.from(text), qos: 1, retain };
    const work = () => server.log.publish([message]).then(() => true);
    return server !== undefined && (await this.on(server, work)) === true;
  }
}
