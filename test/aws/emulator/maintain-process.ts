/** Calls the `maintain` function in a loop, in a process that a test can kill. */
import { handler } from '../../../functions/maintain.ts';

const CONTEXT = {
  awsRequestId: 'test',
  callbackWaitsForEmptyEventLoop: false,
  getRemainingTimeInMillis: () => 20_000,
};

for (;;) await handler({}, CONTEXT);
