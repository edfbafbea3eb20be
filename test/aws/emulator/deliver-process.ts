/** Calls the `deliver` function in a loop, in a process that a test can kill. */
import { flushCompileCache } from 'node:module';
import { handler } from '../../../functions/deliver.ts';

// Node writes the cache on exit, which SIGKILL skips.
flushCompileCache();

const CONTEXT = {
  awsRequestId: 'test',
  callbackWaitsForEmptyEventLoop: false,
  getRemainingTimeInMillis: () => 20_000,
};

for (;;) {
  await handler({}, CONTEXT);
  // Polls often, so that no message has to wait for a scheduled invocation.
  await new Promise((resolve) => setTimeout(resolve, 200));
}
