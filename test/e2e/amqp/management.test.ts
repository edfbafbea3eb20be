/** Needs Debian's rabbitmq-server for its `rabbitmqadmin`. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { consume, openChannel, send } from '../../amqp/broker.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryPath } from '../../support/users.ts';

test('MG2: rabbitmqadmin lists what AMQP clients declared and hold', async () => {
  const server = await startServerProcess({
    data: temporaryPath('data'),
    flags: ['--amqp-port=0'],
  });
  onTestFinished(() => server.end('SIGTERM'));
  const ch = await openChannel(server.amqpUrl);
  await ch.assertQueue('jobs', { durable: false });
  await ch.bindQueue('jobs', 'amq.topic', 'a.#');
  await send(ch, 'jobs', 'abc');
  await ch.prefetch(1);
  await (await consume(ch, 'jobs')).take(1);
  const { hostname, port } = new URL(server.url);
  const admin = async (words) => {
    const flags = ['--host', hostname, '--port', port, '--format', 'tsv', ...words.split(' ')];
    const { stdout } = await promisify(execFile)('rabbitmqadmin', flags);
    return stdout.split('\n').slice(1, -1);
  };

  expect(await admin('list queues name durable consumers policy messages_ready messages')).toEqual([
    'jobs\tFalse\t1\t\t2\t3',
  ]);
  expect(await admin('--vhost / list bindings source routing_key')).toEqual([
    '\tjobs',
    'amq.topic\ta.#',
  ]);
  expect(await admin('list exchanges name type')).toContain('amq.topic\ttopic');
  expect(await admin('show overview queue_totals.messages object_totals.queues')).toEqual(['3\t1']);
  await expect(admin('delete queue name=jobs')).rejects.toThrow('read-only');
});
