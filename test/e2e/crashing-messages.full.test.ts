/** Real workers and a real receiver, each killed by some of its messages and then restarted. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { beforeAll, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServer } from '../../lib/testing/start-server.ts';

const TEXTS = Array.from({ length: 30 }, (_, at) => (at === 3 || at === 7 ? 'bad' : `${at}`));

let url = '';
beforeAll(async () => {
  const server = await startServer();
  url = server.url;
  return () => server.close();
});

test.concurrent.for(['group', 'queue', 'receiver'])(
  'S22: only the messages that kill a process die: %s',
  { timeout: 60_000 },
  async (role, { expect, onTestFinished }) => {
    const client = connect({ url, onWarning() {} });
    const dead = client.queue(`${role}.dead`);
    const destination = role === 'queue' ? client.queue(role) : client.stream(role);
    const source = role === 'queue' ? destination : destination.group('g');
    await dead.declare();
    if (role !== 'queue') await destination.declare();
    await source.declare({
      lease: '2s',
      maxAttempts: 3,
      backoff: { base: 100 },
      deadLetterQueue: `${role}.dead`,
    });
    await destination.publish(TEXTS.map((text) => ({ text })));

    const done = new Set();
    let port = 0;
    let child = start();
    function start() {
      const program = new URL('./crashing-process.ts', import.meta.url);
      const started = fork(program, [role, url, `${port}`], {
        execArgv: [],
        stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
      });
      createInterface(started.stdout).on('line', (line) => done.add(line));
      return started.on('exit', () => {
        child = start();
      });
    }
    onTestFinished(() => void child.removeAllListeners('exit').kill());
    if (role === 'receiver') {
      [port] = await once(child, 'message');
      await source.push.set({ url: `http://127.0.0.1:${port}/` });
    }

    const deadTexts = async () => (await dead.get({ max: 100 })).map((message) => message.text());
    await expect
      .poll(async () => done.size + (await deadTexts()).length, { timeout: 50_000, interval: 250 })
      .toBeGreaterThanOrEqual(TEXTS.length);
    expect(await deadTexts()).toEqual(['bad', 'bad']);
    expect(done).toEqual(new Set(TEXTS.filter((text) => text !== 'bad')));
  },
);
