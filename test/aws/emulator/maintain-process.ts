/** Calls the `maintain` function in a loop, in a process that a test can kill. */
import { flushCompileCache } from 'node:module';
import { handler } from '../../../functions/maintain.ts';

// Node writes the cache on exit, which SIGKILL skips.
flushCompileCache();

const CONTEXT = {
  awsRequestId: 'test',
  callbackWaitsForEmptyEventLoop: false,
  getRemainingTimeInMillis: () => 20_000,
};

for (;;) {
  await handler({}, CONTEXT);
  // Without a pause, idle invocations would saturate the emulator.
  await new Promise((resolve) => setTimeout(resolve, 200));
}
