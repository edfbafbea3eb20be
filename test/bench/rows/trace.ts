/** Traces one key with ten evenly spread messages, among 1,000,000 packed ones with distinct keys, in three groups. */
import { join } from 'node:path';
import { connect } from '../../../lib/client/connect.ts';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { runsOf } from '../../../lib/core/groups/offset-runs.ts';
import { declareGroup } from '../../../lib/services/groups/declare-group.ts';
import { traceMessages } from '../../../lib/services/groups/trace-messages.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { readMessages } from '../../../lib/services/read/read-messages.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { runCli } from '../../support/cli.ts';
import { groupSettings } from '../../support/groups/stored-groups.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { SMALL } from '../messages.ts';
import { createFleet } from '../simulated-aws/fleet.ts';
import { untilPacked } from './filtered-history.ts';

const [BATCH, MATCHES] = [5_000, 10];
const GROUPS = ['billing', 'mail', 'shipping'];
const { signal } = new AbortController();

function* keyBatches(messages: number) {
  for (let first = 0; first < messages; first += BATCH)
    yield Array.from({ length: BATCH }, (_, at) =>
      (first + at) % (messages / MATCHES) === 7 ? 'wanted' : `order-${first + at}`,
    );
}

/** The server is restarted first, so its caches are empty. */
export async function measureTrace({ folder, under, entry, messages }) {
  const start = () => startServerProcess({ data: join(folder, 'trace'), under, entry });
  let server = await start();
  try {
    const stream = connect({ url: server.url }).stream('history');
    await stream.declare();
    for (const name of GROUPS) await stream.group(name).declare();
    for (const keys of keyBatches(messages))
      await stream.publish(keys.map((key) => ({ key, text: `${SMALL}` })));
    await stream.update({ segmentMaxBytes: 1 });
    await stream.publish({ text: 'seals the last segment' });
    await untilPacked(server);
    await server.end('SIGTERM');
    server = await start();
    const startMs = performance.now();
    const { out, err } = await runCli('trace history --key wanted', {
      env: { VARVE_URL: server.url },
    });
    if (out.match(/waiting/g)?.length !== MATCHES * GROUPS.length) throw new Error(out + err);
    return { 'trace s': (performance.now() - startMs) / 1_000 };
  } finally {
    await server.end('SIGTERM');
  }
}

/** Every request meets a new instance. */
export async function measureFleetTrace({ seed }) {
  const fleet = createFleet(seed);
  const { setUp, clock, objects } = fleet;
  await declareStream(setUp, 's', { segment_max_age: 3_600_000 });
  for (const group of GROUPS)
    await declareGroup(
      setUp,
      { stream: 's', group },
      { principal: ANYONE, settings: groupSettings({}), start: { position: { kind: 'first' } } },
    );
  const body = Buffer.from(SMALL);
  const publish = (keys) => {
    const records = keys.map((key) => ({
      body,
      key: Buffer.from(key),
      contentType: 'application/octet-stream',
    }));
    return fleet.run(publishMessages(setUp, { stream: 's', batch: encodeBatch(records, true) }));
  };
  for (const keys of keyBatches(1_000_000)) await publish(keys);
  for (let pass = 0; pass < 8; pass++) {
    await fleet.run(fleet.sleep(3 * 3_600_000));
    if (pass === 0) await publish(['seals the last segment']);
    await fleet.run(fleet.maintenance().run(signal));
  }
  const figures = { 'API requests': 0, 'table requests': 0, 'S3 requests': 0 };
  const counted = (port, name) =>
    new Proxy(port, {
      get: (_, method) =>
        port[method] &&
        ((...given) => {
          figures[name]++;
          return port[method](...given);
        }),
    });
  const request = (work) => {
    figures['API requests']++;
    const { table, objects: bucket } = fleet.slow;
    return fleet.run(
      work(
        fleet.instance({
          table: counted(table, 'table requests'),
          objects: counted(bucket, 'S3 requests'),
        }),
      ),
    );
  };
  const filtering = {
    filter: { match: 'all', parts: [], matchUnfiltered: false, key: 'wanted' },
    takeTurn: async () => {},
  };
  const read = { stream: 's', limit: 1_000, bytesMax: 1 << 20, waitMs: 0, filtering };
  const [startMs, offsets] = [clock.elapsedMs(), []];
  for (let page = { next: 0 }; !page.upToDate;) {
    const position = { kind: 'offset', offset: page.next };
    page = await request((instance) => readMessages(instance, { ...read, position }, signal));
    offsets.push(...page.chunks.map(({ base }) => base));
  }
  const query = { runs: runsOf(offsets), prefix: '', startAfter: '', limit: 40 };
  const { items } = await request((instance) => traceMessages(instance, 's', query));
  if (items.flatMap(({ messages }) => messages).length !== MATCHES * GROUPS.length)
    throw new Error(`found ${offsets}`);
  return {
    ...figures,
    'trace s': (clock.elapsedMs() - startMs) / 1_000,
    objects: objects.names().length,
  };
}
