import process from 'node:process';
import { expect, test } from 'vitest';
import { IS_FULL, variantsFor } from '../support/full-run.ts';
import { caseNamed, casesOf, checkCase } from './cases.ts';
import { choicesOf, includes, validPairs } from './pairwise.ts';
import { SOURCES, SPACES } from './settings.ts';

const REPLAYED = process.env['VARVE_TEST_CASE'];
const SEEDS = Array.from({ length: IS_FULL ? 20 : 1 }, (_, at) => at + 1);

const RARE = [
  // A lease uses a message's last attempt.
  '2-group-5-embedded',
  // The claim of a single active push expires.
  '7-group-4-aws',
  // A full queue gets a publish before the ack of an AMQP consumer, a push call or an HTTP worker is written.
  '2-queue-14-aws',
  '13-queue-8-aws',
  '16-queue-8-aws',
  // Stream order becomes key order during a push call that fails.
  '10-group-7-embedded',
  // A filter excludes a message that waits behind a held key.
  '2-group-15-aws',
];

if (REPLAYED) {
  test(`replay of ${REPLAYED}`, async () => {
    const replayed = caseNamed(REPLAYED);
    expect(replayed, 'VARVE_TEST_CASE names no case').toBeDefined();
    await checkCase(replayed);
  });
} else {
  const cases = SEEDS.flatMap(casesOf);
  const byRow = [...Map.groupBy(cases, ({ row }) => row).values()];
  // A paused key needs hundreds of messages.
  const affordable = byRow.filter(([one]) => IS_FULL || !one.keyOutage?.limit.rate_per_key);
  const selected = affordable.flatMap((stores, at) =>
    // Each store finds the parked rows in its own way.
    stores[0].hasOutage ? stores : variantsFor(at, stores),
  );

  for (const one of [...selected, ...(IS_FULL ? [] : RARE.map(caseNamed))]) {
    const rule = one.keyOutage ? 'K16: ' : '';
    test(`${rule}${one.name}: every message arrives in time or is accounted for`, async () => {
      await checkCase(one);
    });
  }

  test.for(Object.keys(SOURCES))(
    'every value and valid pair of a %s is drawn for both stores',
    (kind) => {
      const space = SPACES[kind];
      const required = [...choicesOf(space), ...validPairs(space)];
      for (const store of ['embedded', 'aws']) {
        const own = cases.filter((one) => one.kind === kind && one.store === store);
        expect(required.filter((part) => !own.some(({ row }) => includes(row, part)))).toEqual([]);
      }
    },
  );

  test('a pair is valid if further settings can make it so', () => {
    const pairs = validPairs(SPACES.queue);
    expect(pairs).toContainEqual({ type: 'priority', dead_letter_routing_key: 'x' });
    expect(pairs).not.toContainEqual({ type: 'priority', max_priority: null });
  });

  test.for(['embedded', 'aws'])('a case repeats exactly on the %s store', async (store) => {
    const one = cases.find((other) => other.store === store && other.row.consumer === 'amqp');
    expect(await checkCase(one)).toEqual(await checkCase(one));
  });
}
