/** Which kind of process stores a quiet queue's messages in the table. */
import { expect, test, vi } from 'vitest';
import { newQueue } from '../../support/queues/queue-steps.ts';
import { Account } from '../restore/account.ts';

vi.mock('../../../lib/stores/aws/sdk/create-aws.ts');

test.for([
  ['a function on an on-demand table', true, { isFunction: true }],
  ['a function on a provisioned table', false, { isFunction: true, tableWriteUnits: 10 }],
  ['a server', false, {}],
])('T19: %s uses express storage for a quiet queue: %s', async ([, isExpress, options]) => {
  const account = await Account.create();
  const api = account.deploy('table1', 'bucket1', options);
  const queue = await newQueue(api, 'q');
  for (let count = 0; count < 6; count++) {
    await api.clock.advance(20_000);
    await queue.publish(...Array(16).fill('job'));
  }
  await api.close();

  const items = account.tables.get('table1').items();
  expect(items.some(({ k }) => k.S.startsWith('Z'))).toBe(isExpress);
});
