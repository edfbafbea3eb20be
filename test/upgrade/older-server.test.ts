/** The client against released servers, which must never ignore a part of its request. */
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

test('L22: the client lists and counts the delayed messages of 0.7.0', { timeout: 60_000 }, async ({
  skip,
}) => {
  if (isUnavailable('4bc39b10')) skip('needs the Git history');
  using released = unpackRelease('4bc39b10');
  const entry = join(released.path, 'lib/server.ts');
  const server = await startServerProcess({ data: join(released.path, 'data'), entry });
  try {
    const client = connect({ url: server.url });
    const { delayed } = client;
    const { held } = await client
      .stream('s')
      .publish(Array(1_100).fill({ text: 'a', delay: '1h' }), { create: true });

    for (const selection of [{}, { stream: 's' }]) {
      expect(await delayed.count(selection)).toBe(1_100);
      expect(await Array.fromAsync(delayed.list(selection), ({ id }) => id)).toEqual(
        held.map(({ id }) => id),
      );
    }
    expect(await delayed.look({ stream: 's' })).toEqual({ count: 0, complete: false });
    await expect(delayed.count({ dueFrom: 2e12 })).rejects.toThrow('due_from needs Varve 0.8.0');
    await expect(delayed.cancelMany({ stream: 's', all: true })).rejects.toThrow(
      'needs Varve 0.8.0',
    );
  } finally {
    await server.end();
  }
});
