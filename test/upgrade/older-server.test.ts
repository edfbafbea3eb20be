/** A released server never stores a message while it ignores the client's idempotency key. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { startServerProcess } from '../support/server-process.ts';
import { isUnavailable, unpackRelease } from './released-build.ts';

test.for(['cb1d476', '5953e7a', '0df8ad3', '1efb4520'])(
  'M12: %s refuses every form of key, and the client says why',
  { timeout: 60_000 },
  async (commit, { skip }) => {
    if (isUnavailable(commit)) skip('needs the Git history');
    using released = unpackRelease(commit);
    const entry = join(released.path, 'lib/server.ts');
    const server = await startServerProcess({ data: join(released.path, 'data'), entry });
    try {
      const stream = connect({ url: server.url }).stream('s');
      await stream.declare();
      const keyed = { text: 'a', idempotencyKey: 'k' };
      const results = await Promise.allSettled([
        stream.publish({ text: 'plain' }),
        stream.publish(keyed),
        stream.publish({ ...keyed, delay: '1h' }),
        stream.publish(keyed, { publisher: 'p', firstId: 1 }),
        stream.publish([{ text: 'a' }, { text: 'b' }], { idempotencyKey: 'k' }),
        stream.publisher().publish(keyed),
      ]);

      const reason = { sideEffects: 'none', message: expect.stringContaining('needs Varve 0.4.0') };
      expect(results).toMatchObject([{ value: { stored: 1 } }, ...Array(5).fill({ reason })]);
      expect(await stream.describe()).toMatchObject({ next: 1 });
    } finally {
      await server.end();
    }
  },
);
