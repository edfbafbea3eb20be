/** An audit of a bucket and a table reports each kind of damage, and changes nothing. */
import { describe, expect, test } from 'vitest';
import type { AuditFinding } from '../../../lib/ports/audit.ts';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { tailKey } from '../../../lib/stores/aws/shared/table-key.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { append, createStream, publish, STREAM, STREAM_ID } from '../../contract/contract-steps.ts';
import { type MemoryAws, openMemoryAws } from '../../support/aws/memory-aws.ts';
import { at, batchOfSize, idOf, streamName } from '../../support/batches.ts';

const HOUR_MS = 3_600_000;
const NEVER = new AbortController().signal;

/** Segments [0, 20) and [20, 40), optionally packed, and [40, 50), with 10 messages per object. */
async function openStream(hours: number): Promise<MemoryAws> {
  const store = openMemoryAws();
  await createStream(store, { segment_max_bytes: 2_000 });
  for (let n = 0; n < 5; n++) {
    await publish(store, append(batchOfSize(10, 100), { timeMs: store.clock.nowMs() }));
  }
  for (let hour = 0; hour < hours; hour++) {
    await store.clock.advance(HOUR_MS);
    await store.maintenance.run(NEVER);
  }
  return store;
}

async function audit({ table, objects, clock }: MemoryAws) {
  const context = createAwsContext({
    table,
    objects,
    clock,
    random: createSystemRandom(),
    meter: createPrometheusMeter(),
    telemetry: { error: () => {} },
  });
  const findings: AuditFinding[] = [];
  let messages = 0;
  await createAwsAudit(context).run(
    {
      found: (finding) => findings.push(finding),
      progress: (counts) => {
        messages += counts.messages ?? 0;
      },
    },
    NEVER,
  );
  return { findings, messages };
}

const named = ({ objects }: MemoryAws, part: string) =>
  objects.names().filter((name) => name.includes(part));

async function damage(store: MemoryAws, name: string): Promise<void> {
  const bytes = await store.objects.get(name);
  await store.objects.deleteMany([name]);
  await store.objects.put(
    name,
    (bytes ?? new Uint8Array()).map((byte, index) => (index === 50 ? byte ^ 0xff : byte)),
  );
}

test.each([
  ['unpacked', 0],
  ['packed, with their chunks', 1],
  ['packed and collected', 4],
])(
  'T14: an audit of an intact store with segments %s has no findings, and changes nothing',
  async (_how, hours) => {
    const store = await openStream(hours);
    const [items, names] = [store.table.items(), store.objects.names()];

    expect(await audit(store)).toEqual({ findings: [], messages: 50 });
    expect(store.table.items()).toEqual(items);
    expect(store.objects.names()).toEqual(names);
  },
);

test('T14: an audit checks retained data, and skips data that awaits removal', async () => {
  const store = await openStream(4);
  await store.log.trim(STREAM_ID, at(25));
  await store.catalog.create({
    name: streamName('t'),
    streamId: idOf(7),
    settings: {},
    createdMs: 1,
  });
  await store.catalog.remove(streamName('t'), idOf(7));

  expect(await audit(store)).toEqual({ findings: [], messages: 25 });
});

test('T14: an old chunk whose commit applies during the listing is no orphan', async () => {
  const store = await openStream(0);
  const { table, objects, clock } = store;
  const uncommitted = await table.get(tailKey(STREAM));
  await publish(store, append(batchOfSize(1, 100), { timeMs: clock.nowMs() }));
  const committed = await table.get(tailKey(STREAM));
  await table.put({ item: uncommitted }, 'repair');
  await clock.advance(5 * HOUR_MS);
  async function list(request) {
    await table.put({ item: committed }, 'repair');
    return await objects.list(request);
  }

  expect(await audit(store)).toMatchObject({ findings: [{ kind: 'orphan' }] });
  expect(await audit({ ...store, objects: { ...objects, list } })).toEqual({
    findings: [],
    messages: 50,
  });
});

describe('an audit finds', () => {
  test('missing objects, each with its offset range', async () => {
    const store = await openStream(4);
    const [piece = ''] = named(store, '/s/');
    const [chunk = ''] = named(store, '/c/');
    await store.objects.deleteMany([piece, chunk]);

    expect(await audit(store)).toEqual({
      findings: [
        { kind: 'dangling', what: `object ${piece} of messages [0, 20) is missing` },
        { kind: 'dangling', what: `object ${chunk} of messages [40, 50) is missing` },
      ],
      messages: 50,
    });
  });

  test.each([['/s/'], ['/c/']])('corrupt bytes in an object under %s', async (part) => {
    const store = await openStream(4);
    const [name = ''] = named(store, part);
    await damage(store, name);

    expect(await audit(store)).toEqual({
      findings: [{ kind: 'corrupt', what: expect.stringContaining(name) }],
      messages: 50,
    });
  });

  test('offsets without metadata', async () => {
    const store = await openStream(4);
    await store.table.delete({ key: { k: `G${STREAM_ID}`, s: '0000000000000020' } }, 'once');

    const { findings } = await audit(store);
    expect(findings).toEqual([{ kind: 'hole', what: expect.stringContaining('[20, 40)') }]);
  });

  test('a corrupt item, and continues with other streams', async () => {
    const store = await openStream(4);
    const other = { name: streamName('t'), streamId: idOf(7), settings: {}, createdMs: 1 };
    await store.catalog.create(other);
    await store.log.commit([append(batchOfSize(3, 10), { stream: streamName('t') })]);
    await store.table.update(
      {
        key: { k: `G${STREAM_ID}`, s: '0000000000000000' },
        update: 'REMOVE #e',
        condition: 'attribute_exists(#k)',
      },
      'once',
    );

    const { findings, messages } = await audit(store);
    expect(findings[0]).toMatchObject({ kind: 'corrupt', what: expect.stringContaining('G') });
    expect(messages).toBe(3);
  });

  test('unreferenced objects, once they are old enough', async () => {
    const store = await openStream(4);
    const [name = ''] = named(store, '/c/');
    const ofThis = name.replace(/.{4}$/, 'ZZZZ');
    const ofNone = name.replace(STREAM_ID, idOf(99));
    await store.objects.put(ofThis, Uint8Array.of(1));
    await store.objects.put(ofNone, Uint8Array.of(1));
    await store.clock.advance(8 * HOUR_MS);
    await store.objects.put('zz/else', Uint8Array.of(1));

    const { findings } = await audit(store);
    expect(findings.map(({ kind, what }) => [kind, what.split(' ')[1]])).toEqual([
      ['orphan', `${ofThis}:`],
      ['orphan', `${ofNone}:`],
      ['orphan', 'zz/else:'],
    ]);
    expect(await store.log.tail(STREAM)).toMatchObject({ next: 50 });
  });
});
