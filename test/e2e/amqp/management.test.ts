/** Needs Debian's rabbitmq-server for its `rabbitmqadmin`, and nagios-plugins-rabbitmq. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { consume, openChannel, send } from '../../amqp/broker.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { basic, cheapHash, temporaryPath, usersText } from '../../support/users.ts';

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

test('MG5: the Nagios checks pass with a password, and see connections and backlogs', async () => {
  const users = temporaryPath('users.json');
  writeFileSync(
    users,
    usersText(
      { ops: 'tag:monitoring read:*/* write:*/* configure:*/*' },
      await cheapHash('secret'),
    ),
  );
  const server = await startServerProcess({
    data: temporaryPath('data'),
    flags: ['--amqp-port=0', '--users', users],
  });
  onTestFinished(() => server.end('SIGTERM'));
  const ch = await openChannel(server.amqpUrl.replace(/\/\/(?:.*@)?/, '//ops:secret@'));
  await ch.assertQueue('jobs');
  await send(ch, 'jobs', 'abc');
  const { hostname, port } = new URL(server.url);
  const login = ['-H', hostname, '--port', port, '--noproxy', '-u', 'ops', '-p', 'secret'];
  const check = async (name, ...flags) =>
    (await promisify(execFile)(`check_rabbitmq_${name}`, [...login, ...flags])).stdout;

  for (const name of ['aliveness', 'objects', 'overview', 'partition', 'server', 'watermark'])
    expect(await check(name)).toMatch(/^\w+ OK/);
  expect(await check('connections', '--clientuser=ops')).toMatch(
    /connections OK \(1\).*notrunning OK \(0\).*receive_rate OK \([1-9]/,
  );
  expect(await check('queue', '--queue=jobs')).toContain('messages OK (3)');
  await expect(check('queue', '--queue=jobs', '-c', '2')).rejects.toMatchObject({ code: 2 });
  const channels = await fetch(`${server.url}/api/channels`, { headers: basic('ops', 'secret') });
  expect(await channels.json()).toMatchObject([{ number: 1, user: 'ops' }]);
});
