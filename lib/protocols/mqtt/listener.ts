/** The MQTT listener (SPEC MT1). */

import { startHub } from '../../services/mqtt/hub.ts';
import { Resends } from '../../services/mqtt/resends.ts';
import { openLog } from '../../services/mqtt/shared-log.ts';
import { type Listener, type ListenerOptions, listen } from '../sockets/listener.ts';
import { Connection, type Gateway } from './connection.ts';
import { REASON } from './reasons.ts';
import { InputBudget } from './transport.ts';
import { type CheckOrigin, createOpener } from './websocket.ts';

const CONNECTIONS_MAX = 20_000;
/** As in RabbitMQ. */
const SESSION_EXPIRY_MS = 86_400_000;
/** After this, the sessions that are not stored yet are left to the next server. */
const SHUTDOWN_MS_MAX = 20_000;
/** Clients reconnect in a loop, so most of their failures go unlogged. */
const LOG = { everyMs: 10_000, linesMax: 10 };

export interface MqttOptions extends ListenerOptions {
  /** How long a persistent session outlives its connection. */
  readonly expiryMs?: number | undefined;
  readonly checkOrigin: CheckOrigin;
  /** Called repeatedly while connections wait for the input budget. */
  onOverload?(): void;
}

export async function listenMqtt(options: MqttOptions): Promise<Listener> {
  const { components, meter, expiryMs = SESSION_EXPIRY_MS } = options;
  const log = await openLog(options, expiryMs);
  const hub = await startHub({ ...options, log, expiryMs });
  meter?.reading(
    {
      kind: 'gauge',
      name: 'varve_mqtt_sessions',
      help: 'MQTT sessions of this server, connected or not.',
    },
    () => hub.current.sessions.size,
  );
  meter?.reading(
    {
      kind: 'gauge',
      name: 'varve_mqtt_shared_subscriptions',
      help: 'Shared subscriptions whose queues this server keeps for its MQTT sessions.',
    },
    () => hub.current.groups.size,
  );
  const gateway: Gateway = {
    ...options,
    log,
    expiryMs,
    resends: new Resends(),
    budget: new InputBudget(components.clock, () => {
      options.onOverload?.();
      return options.takeTurn();
    }),
    open: createOpener(options.checkOrigin),
    delivered: meter?.counter({
      name: 'varve_mqtt_deliveries_total',
      help: 'Messages sent to MQTT subscribers, including redeliveries.',
    }),
    warn: reportRefusals(options),
  };
  const { address, close } = await listen(options, {
    protocol: 'mqtt',
    connectionsMax: CONNECTIONS_MAX,
    highWaterMark: 4096,
    connect: (socket) => new Connection(socket, gateway, hub.current.sessions),
    disconnect: (connection, text) => connection.stop({ code: REASON.shutdown, text }),
  }).catch(async (error) => {
    await hub.current.stop();
    throw error;
  });
  return {
    address,
    async close() {
      const cancel = components.clock.alarm(SHUTDOWN_MS_MAX, () => hub.current.abandon());
      await close();
      await hub.current.stop();
      cancel();
    },
  };
}

function reportRefusals({ components, telemetry, meter }: MqttOptions): Gateway['warn'] {
  const counter = meter?.counter({
    name: 'varve_mqtt_closed_connections_total',
    help: 'MQTT connections that the server closed for a protocol error, silence, a takeover or a rejected publish.',
  });
  const periods = new Map<string, { endMs: number; lines: number }>();
  return (event, details) => {
    if (event === 'mqtt_connection_closed') counter?.add(1);
    const nowMs = components.clock.elapsedMs();
    let period = periods.get(event);
    if (!period || nowMs >= period.endMs) period = { endMs: nowMs + LOG.everyMs, lines: 0 };
    periods.set(event, period);
    if (period.lines++ < LOG.linesMax) telemetry.warn(event, details);
  };
}
