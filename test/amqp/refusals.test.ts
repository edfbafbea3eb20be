/** The metrics and log lines of AMQP connections. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { runningApi, startBroker, until } from './broker.ts';

async function meteredBroker(options) {
  const api = runningApi();
  const meter = createPrometheusMeter();
  const broker = await startBroker(api, { meter, ...options });
  const hasSeries = (line) =>
    until(() => expect(meter.exposition()).toContain(`\nvarve_amqp_${line}\n`));
  return { api, broker, hasSeries };
}

test('AM1: connections and refusals are counted, and refusals are logged at a bounded rate', async () => {
  const { api, broker, hasSeries } = await meteredBroker({ connectionsMax: 1 });
  const ch = await broker.open();

  for (let attempt = 0; attempt < 20; attempt++)
    await once(connect(broker.port, '127.0.0.1').resume(), 'close');

  await hasSeries('connections 1');
  await hasSeries('refused_connections_total{reason="connection_limit"} 20');
  const line = { event: 'amqp_connections_refused', reason: 'connection_limit', limit: 1 };
  expect(api.warnings).toEqual([{ ...line, address: '127.0.0.1', count: 1 }]);
  await api.clock.advance(10_000);
  expect(api.warnings).toMatchObject([{ count: 1 }, { ...line, count: 19 }]);
  await ch.client.close();
  await hasSeries('connections 0');
  await hasSeries('connections_total 1');
});

test('AM1: a client that does not speak TLS is counted as refused', async () => {
  const { broker, hasSeries } = await meteredBroker({ tls: {} });

  await expect(broker.open()).rejects.toThrow();

  await hasSeries('refused_connections_total{reason="tls"} 1');
});

test('AM1: a wrong login is counted as refused', async () => {
  const { broker, hasSeries } = await meteredBroker({});

  await expect(broker.open({ username: 'guest', password: 'wrong' })).rejects.toThrow();

  await hasSeries('refused_connections_total{reason="handshake"} 1');
});
