import { ListTablesCommand } from '@aws-sdk/client-dynamodb';
import { expect, test } from 'vitest';
import { createAwsClients } from '../../../lib/stores/aws/sdk/aws-clients.ts';

test("T23: the table's time is the Date of its latest response that has one", async () => {
  const date = 'Sun, 29 Nov 2026 10:00:00 GMT';
  const headers = [{ date }, {}];
  const handle = async () => ({
    response: { statusCode: 200, headers: headers.shift(), body: Buffer.from('{}') },
  });
  const settings = {
    region: 'us-east-1',
    endpoint: 'http://127.0.0.1',
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    wrapHandler: () => ({ handle }),
  };
  const clients = createAwsClients(settings, { nowMs: () => 0 });
  while (headers.length > 0) {
    await clients.dynamodb().send(new ListTablesCommand());
    expect(clients.tableTimeMs()).toBe(Date.parse(date));
  }
});
