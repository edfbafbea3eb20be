/** A session outlives a stop of the whole service, and so must the messages that only the log has for it. */
import { describe, expect, test } from 'vitest';
import { MQTT_STREAM } from '../../lib/core/log/ids.ts';
import { SERVER_PAUSE_MS_MAX } from '../../lib/core/uptime.ts';
import { openMemory } from '../../lib/stores/embedded/embedded-store.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { runningApi } from '../amqp/broker.ts';
import type { LocalApi } from '../support/api.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { STORES, startServer } from './broker.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const STOP_MS = 48 * HOUR_MS;

/** On both stores, a long time without maintenance is a stop. */
function openStage(store: string) {
  const pauseMsMax = SERVER_PAUSE_MS_MAX;
  if (store === 'aws') return runningApi({ store, aws: { pauseMsMax } });
  const openStore = (_, { clock }) => ({
    ...openMemory({ clock, pauseMsMax }),
    waker: createLocalWaker(),
    lanes: 'one',
  });
  return runningApi({ store, openStore });
}

/** Publishes one message before the stop and one after it, while no MQTT server runs. */
async function stopWithOfflineSession(store: string) {
  const api = openStage(store);
  const publish = (text: string) =>
    ok(api, 'POST /v1/exchanges/mqtt.default/messages', { messages: [{ routing_key: 't', text }] });
  await api.maintain();
  const server = await startServer(api, { expiryMs: HOUR_MS });
  const device = await server.resume('d');
  await device.subscribe('t');
  await device.leave();
  await server.close();
  await publish('a');
  await api.clock.advance(STOP_MS);
  await api.maintain();
  // This closes the segment of the first message.
  await publish('b');
  return api;
}

/** Returns the first offset that the log still has. */
async function maintainFor(api: LocalApi, minutes: number): Promise<number> {
  for (let minute = 0; minute < minutes; minute++) {
    await api.clock.advance(MINUTE_MS);
    await api.components.uptime.record();
    await api.maintain();
  }
  return (await api.components.log.tail(MQTT_STREAM)).first;
}

describe.each(STORES)('%s', (store) => {
  test('CL8 MT18: a session that is resumed after a stop gets the messages from before it', async () => {
    const api = await stopWithOfflineSession(store);
    expect(await maintainFor(api, 1)).toBe(0);
    const server = await startServer(api, { expiryMs: HOUR_MS });
    const resumed = await server.resume('d');
    expect([resumed.sessionPresent, await resumed.text(2)]).toEqual([true, 'ab']);
  });

  test('CL8 MT18: the log drops them when the service has run for the expiry of a session', async () => {
    const api = await stopWithOfflineSession(store);
    expect(await maintainFor(api, 58)).toBe(0);
    expect(await maintainFor(api, 4)).toBe(1);
  });
});
