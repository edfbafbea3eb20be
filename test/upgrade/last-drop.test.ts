/** Release 0.3.0, taken from the Git history, shares a queue's count of drops with this build on both stores. */
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createAwsStore } from '../../lib/aws/aws-store.ts';
import { connect } from '../../lib/client/connect.ts';
import { createPrometheusMeter } from '../../lib/http/system/prometheus-meter.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { ROOT } from '../../scripts/local/tools.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { createApi } from '../support/api.ts';
import { newQueue } from '../support/queues/queue-steps.ts';
import { startServerProcess } from '../support/server-process.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { isUnavailable, unpackRelease } from './released-build.ts';

const RELEASE = '1efb4520';

describe.skipIf(isUnavailable(RELEASE))(`beside ${RELEASE}`, () => {
  let released = null;

  beforeAll(() => {
    released = unpackRelease(RELEASE);
  });

  afterAll(() => released[Symbol.dispose]());

  test('DL2: this build continues the count in a folder', { timeout: 60_000 }, async () => {
    using data = temporaryFolder();
    async function dropOne(root) {
      const entry = [join(root, 'lib/server.ts')];
      const server = await startServerProcess({ data: data.path, entry });
      try {
        const queue = connect({ url: server.url, onWarning() {} }).queue('q');
        await queue.declare({ maxLength: 0, deadLetterExchange: 'absent' });
        await queue.publish({ text: 'a' });
        const { dropped, recent_drop: drop } = await queue.describe();
        expect(server.errors()).not.toContain('"level":"error"');
        return [dropped, drop?.reason];
      } finally {
        await server.end();
      }
    }

    expect(await dropOne(released.path)).toEqual([1, undefined]);
    expect(await dropOne(ROOT)).toEqual([2, 'no_dead_letter_target']);
  });

  test('DL2: instances of both builds share a table', { timeout: 60_000 }, async () => {
    const older = await import(join(released.path, 'lib/aws/aws-store.ts'));
    const api = createApi({ store: 'aws' });
    onTestFinished(() => api.close());
    const { components, http } = api;
    const shared = { table: createMemoryTable(), objects: createMemoryObjects() };
    /** Replaces the store and every cache. */
    function startInstance(create) {
      const { clock, random, waker } = components;
      const parts = { clock, random, meter: createPrometheusMeter(), telemetry: http.telemetry };
      const store = { ...create({ ...shared, ...parts }), waker };
      const services = { ...components, store, lanes: 'stream', defer: setImmediate };
      Object.assign(components, createComponents(services));
    }
    startInstance(createAwsStore);
    const queue = await newQueue(api, 'q', { max_length: 0, dead_letter_exchange: 'absent' });
    await queue.publish('a');

    startInstance(older.createAwsStore);
    expect(await queue.describe()).not.toHaveProperty('recent_drop');
    await queue.publish('b');

    startInstance(createAwsStore);
    expect(await queue.describe()).toMatchObject({
      dropped: 2,
      recent_drop: { reason: 'no_dead_letter_target' },
    });
    expect(api.errors).toEqual([]);
  });
});
