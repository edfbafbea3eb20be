import { expect, test } from 'vitest';
import { SERVER_PAUSE_MS_MAX } from '../../lib/core/uptime.ts';
import { unavailableError } from '../../lib/ports/store-error.ts';
import { runUptimeLoop } from '../../lib/services/maintenance/uptime-loop.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { interceptTable } from '../simulation/scenarios/intercept.ts';
import { createApi, START_MS } from '../support/api.ts';
import { ok } from '../support/queues/queue-steps.ts';

const MINUTE_MS = 60_000;

/** A server that never runs maintenance, as with a long `--maintain-every`. */
function startServer(table, startMs = START_MS) {
  const aws = { table, objects: createMemoryObjects(), pauseMsMax: SERVER_PAUSE_MS_MAX };
  const api = createApi({ store: 'aws', aws, startMs });
  const meter = createPrometheusMeter();
  const parts = { clock: api.clock, meter, telemetry: api.http.telemetry };
  void runUptimeLoop(api.components.uptime, parts, new AbortController().signal);
  return {
    ...api,
    meter,
    hasQueue: async () => (await api.call('GET /v1/queues/q')).status === 200,
  };
}

test('CL8: a server that runs no maintenance still counts disuse', async () => {
  const server = startServer(createMemoryTable());
  await ok(server, 'PUT /v1/queues/q', { expires: '5m' });
  await server.clock.run(5 * MINUTE_MS + 1_000);
  expect(await server.hasQueue()).toBe(false);
});

test('CL8: an unused queue goes although its server crashes after every 20 seconds', async () => {
  const table = createMemoryTable();
  const kept = [];
  for (let life = 0; life < 7; life++) {
    const server = startServer(table, START_MS + life * 10 * MINUTE_MS);
    if (life === 0) await ok(server, 'PUT /v1/queues/q', { expires: '65s' });
    await server.clock.run(20_000);
    kept.push(await server.hasQueue());
  }
  expect([...kept.slice(0, 3), kept.at(-1)]).toEqual([true, true, true, false]);
});

test('CL8: a step back that is undone between two regular records ages no group', async () => {
  const server = startServer(createMemoryTable());
  const step = (ms) => server.clock.set(server.clock.nowMs() + ms);
  const { stream_id } = await ok(server, 'PUT /v1/streams/s');
  await server.clock.run(65_000);
  step(-600 * MINUTE_MS);
  await ok(server, 'PUT /v1/streams/s/groups/g', { inactive_after: '1h' });
  await server.clock.run(2_000);
  step(600 * MINUTE_MS);
  await server.clock.run(2_000);

  const [{ inactiveAtMs }] = await server.components.groups.holders(stream_id);
  expect(inactiveAtMs).toBeGreaterThan(server.clock.nowMs() + 59 * MINUTE_MS);
});

test('CL8: time in which a server cannot reach its table is downtime', async () => {
  let isCut = false;
  const server = startServer(
    interceptTable(createMemoryTable(), (_call, send) =>
      isCut ? Promise.reject(unavailableError('unreachable')) : send(),
    ),
  );
  await ok(server, 'PUT /v1/queues/q', { expires: '5m' });
  await server.clock.run(MINUTE_MS);
  isCut = true;
  await server.clock.run(10 * MINUTE_MS);
  isCut = false;
  await server.clock.run(MINUTE_MS);

  expect(await server.hasQueue()).toBe(true);
  expect(server.errors[0].event).toBe('uptime_not_recorded');
  expect(server.warnings).toMatchObject([{ event: 'downtime_found' }]);
  const seconds = server.warnings[0].downtime_ms / 1_000;
  expect(seconds).toBeGreaterThanOrEqual(600);
  expect(server.meter.exposition()).toContain(`varve_downtime_seconds_total ${seconds}`);
});
