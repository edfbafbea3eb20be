import { expect, onTestFinished, test } from 'vitest';
import { expectNoLoss } from '../../mqtt/killed-servers.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryPath } from '../../support/users.ts';

test('MT3 MT8 MT12 MT28: SIGKILL loses no acknowledged message of a persistent session or a group, and no retained one', async () => {
  const data = temporaryPath('data');
  const start = async () => {
    const server = await startServerProcess({ data, flags: ['--mqtt-port=0'] });
    onTestFinished(() => server.end().then(() => expect(server.errors()).toBe('')));
    return server;
  };
  await expectNoLoss(start, {
    kills: process.env['VARVE_TEST_FULL'] ? 30 : 3,
    messages: 600,
    isShared: true,
  });
}, 1_200_000);
