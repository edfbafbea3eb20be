/** Servers that run the real MQTT services, and connections to them without sockets. */
import { createAwsStore } from '../../../lib/aws/aws-store.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { createPrometheusMeter } from '../../../lib/http/system/prometheus-meter.ts';
import { StoreError } from '../../../lib/ports/store-error.ts';
import { createLocalWaker } from '../../../lib/process/local-waker.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { startHub } from '../../../lib/services/mqtt/hub.ts';
import { openLog } from '../../../lib/services/mqtt/shared-log.ts';
import { LogError } from '../../../lib/services/shared/log-error.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { Presence } from '../../../lib/services/subscriptions/presence.ts';
import { createChance } from '../chance.ts';
import { CALM } from '../faults.ts';
import { Violation } from '../oracle/violation.ts';
import type { Process, ProcessOptions, World } from '../world.ts';

const { signal } = new AbortController();
const EXPIRY_MS = 365 * 86_400_000;
const PATIENCE_MS = 4_000;

function isExpected(error: unknown): boolean {
  return error instanceof LogError || (error instanceof StoreError && error.kind !== 'corrupt');
}

export class MqttStage {
  readonly world: World;
  readonly chance;
  readonly oracle = { check: () => this.#check() };
  readonly servers = [];
  /** The wills of the accepted connections that did not send DISCONNECT. */
  readonly wills = new Set<string>();
  /** The topics of acknowledged retained messages. */
  readonly retained = new Set<string>();
  readonly #outside: Process;
  #failure: Violation | undefined;
  #numbers = 0;

  constructor(world: World, seed: number) {
    this.world = world;
    this.chance = createChance(seed, 'clients');
    this.#outside = world.process('clients', { faults: CALM, skewMs: 0 });
  }

  client(work: () => Promise<void>): void {
    this.#outside.run(work);
  }

  pause(ms: number): Promise<void> {
    return this.#outside.clock.wait(ms, signal);
  }

  newNumber(): number {
    return this.#numbers++;
  }

  #check(): void {
    if (this.#failure) throw this.#failure;
  }

  /** The services catch what a listener throws, so the next check reports it. */
  #expect(error: unknown): void {
    if (error instanceof Error && !isExpected(error))
      this.#failure ??= new Violation('PROGRAM_FAILED', `${error.stack}`);
  }

  /** Undefined if the work failed, or its process gave no answer in time. */
  async on({ process }, work, patienceMs = PATIENCE_MS) {
    const { promise, resolve } = Promise.withResolvers();
    process.run(async () => resolve(await work().catch((error) => this.#expect(error))));
    const cancel = this.#outside.clock.alarm(patienceMs, () => resolve(undefined));
    return await promise.finally(cancel);
  }

  async startServer(options?: ProcessOptions) {
    const process = this.world.process(`server ${this.newNumber()}`, options);
    const { clock, random } = process;
    const meter = createPrometheusMeter();
    const telemetry = { error: (_, { error }) => this.#expect(error), warn: () => {} };
    const store = createAwsStore({ ...process, meter, telemetry });
    const components = createComponents({
      clock: { ...clock, wait: (ms, until) => clock.wait(Math.ceil(ms), until) },
      random,
      store: { ...store, waker: { ...createLocalWaker(), polls: true } },
      metrics: createLogMetrics(meter),
      defer: queueMicrotask,
      lanes: 'stream',
    });
    const presence = new Presence({ components, telemetry, ownsStore: false });
    const server = { process, components, presence, links: new Set(), hubs: undefined };
    const shared = { components, telemetry, presence, takeTurn: async () => {} };
    // A failed start would be retried by a new process, which adds only steps.
    const insist = (step) =>
      step().catch((error) => (isExpected(error) ? insist(step) : Promise.reject(error)));
    presence.onLost(() => {
      server.hasLostPresence = true;
    });
    this.servers.push(server);
    process.run(async () => {
      await insist(() => presence.start());
      server.log = await insist(() => openLog(shared, EXPIRY_MS));
      server.hubs = await insist(() =>
        startHub({ ...shared, log: server.log, expiryMs: EXPIRY_MS }),
      );
      presence.onLost(() => {
        for (const link of server.links) link.close();
      });
    });
    for (let tries = 0; !server.hubs && !process.hasCrashed() && tries < 100; tries++)
      await this.pause(500);
    return server;
  }

  anyServer() {
    const ready = this.servers.filter(
      ({ hubs, process, presence }) => hubs && presence.isValid && !process.hasCrashed(),
    );
    return ready.length > 0 ? ready[this.chance.below(ready.length)] : undefined;
  }

  crashAll(): void {
    for (const { process } of this.servers) process.crash();
  }

  /** `receive` returns whether the client acknowledges the message. Undefined without a CONNACK in time. */
  async connect(server, { clientId, isClean = false, receive }, patienceMs?: number) {
    const { sessions } = server.hubs.current;
    const will = `will ${this.newNumber()}`;
    const end = () =>
      link.session &&
      server.process.run(() =>
        sessions.disconnect(link.session, link).catch((error) => this.#expect(error)),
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
        this.#expect(reason);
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
