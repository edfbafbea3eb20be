/** Traffic through server processes that are killed, for either store. */
import { setTimeout } from 'node:timers/promises';
import { connect, connectAsync } from 'mqtt';
import { expect, onTestFinished } from 'vitest';
import { until } from '../amqp/broker.ts';

/** `start` returns the server that the clients use next. Each is killed in the middle of its traffic. `isShared` adds a slow member of a group. */
export async function expectNoLoss(start, { kills, messages, isShared = false }) {
  const [acknowledged, retained] = [new Set(), new Map()];
  const received = {
    prompt: new Set(),
    slow: new Set(),
    offline: new Set(),
    ...(isShared && { member: new Set() }),
  };
  const resume = async ({ mqttUrl }, clientId, isFirst) => {
    const client = connect(mqttUrl, { clientId, clean: false, reconnectPeriod: 0 }).on(
      'error',
      () => {},
    );
    onTestFinished(() => client.end(true));
    client.handleMessage = ({ payload }, done) => {
      received[clientId].add(`${payload}`);
      if (['slow', 'member'].includes(clientId) && kills > 0)
        void setTimeout(20).then(() => done());
      else done();
    };
    const { sessionPresent } = await new Promise((resolve) => client.once('connect', resolve));
    expect(sessionPresent).toBe(!isFirst);
    if (isFirst)
      await client.subscribeAsync(clientId === 'member' ? '$share/g/t/+' : 't/+', { qos: 1 });
    return client;
  };
  for (let sent = 0; kills > 0; kills--) {
    const server = await start();
    if (sent === 0) await (await resume(server, 'offline', true)).endAsync();
    const online = Object.keys(received).filter((id) => id !== 'offline');
    await Promise.all(online.map((id) => resume(server, id, sent === 0)));
    const publisher = (await connectAsync(server.mqttUrl, { reconnectPeriod: 0 })).on(
      'error',
      () => {},
    );
    const send = (lane) => {
      const text = `${sent++}`;
      publisher.publish(`t/${lane}`, text, { qos: 1, retain: lane < 2 }, (error) => {
        if (error) return;
        acknowledged.add(text);
        if (lane < 2) retained.set(`t/${lane}`, Number(text));
        send(lane);
      });
    };
    const goal = acknowledged.size + messages;
    for (let lane = 0; lane < 16; lane++) send(lane);
    await until(() => expect(acknowledged.size).toBeGreaterThan(goal));
    await server.end('SIGKILL');
    publisher.end(true);
  }
  const server = await start();
  for (const [id, texts] of Object.entries(received)) {
    await resume(server, id, false);
    await until(() => expect(acknowledged.difference(texts).size, id).toBe(0));
  }
  const reader = await connectAsync(server.mqttUrl, { reconnectPeriod: 0 });
  const found = new Map();
  await reader
    .on('message', (topic, payload) => found.set(topic, Number(payload)))
    .subscribeAsync('t/+');
  await until(() => expect(found.size).toBe(2));
  for (const [topic, number] of retained) expect(found.get(topic)).toBeGreaterThanOrEqual(number);
  await reader.endAsync();
}
