import { onTestFinished, test } from 'vitest';
import { expectNoLoss } from '../../mqtt/killed-servers.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { startServerProcess } from '../../support/server-process.ts';

test('MT9 MT12: sessions move from a killed server to another without losing a message', async () => {
  const store = await createAwsStore();
  onTestFinished(() => store.drop());
  const flags = `--mqtt-port 0 --store aws --bucket ${store.bucket} --table ${store.table}`.split(
    ' ',
  );
  const start = async () => {
    const server = await startServerProcess({ data: '', flags, environment: EMULATOR_ENVIRONMENT });
    onTestFinished(() => server.end());
    return server;
  };
  const servers = await Promise.all([start(), start()]);
  await expectNoLoss(async () => servers.pop(), { kills: 1, messages: 150 });
});
