/** Commands show settings under the names of the guide, and say how long retries last. */
import { test as base, expect } from 'vitest';
import { aliasDifference, inGuideNames } from '../../lib/core/queues/guide-names.ts';
import { groupRetriesText, queueRetriesText } from '../../lib/reports/setting-text.ts';
import { startServer } from '../../lib/testing/start-server.ts';
import { runCli } from '../support/cli.ts';

const STORED_NAMES = /delivery.limit|dead.letter.(?:exchange|routing)/;
const BACKOFF = { base: '1min', cap: '1h' };

const test = base.extend('varve', async ({ task: _ }, { onCleanup }) => {
  const server = await startServer();
  onCleanup(server.close);
  const run = (command, input) => runCli(`${command} --url ${server.url}`, { input });
  return {
    run,
    apply: (document, flags = '') =>
      run(`apply -f -${flags}`, [Buffer.from(JSON.stringify(document))]),
  };
});

function documentWith(retries) {
  return {
    streams: [{ name: 'orders' }],
    groups: [{ stream: 'orders', name: 'billing', ...retries }],
    queues: [{ name: 'failed' }, { name: 'other' }, { name: 'jobs', ...retries }],
  };
}

const EIGHT = { max_attempts: 8, dead_letter_queue: 'failed', backoff: BACKOFF };

test('Q18 Q19: apply shows what was written, and what changed', async ({ varve: { apply } }) => {
  const created = await apply(documentWith(EIGHT));
  const changed = await apply(
    documentWith({ ...EIGHT, max_attempts: 3, dead_letter_queue: 'other' }),
  );
  const rerouted = await apply(documentWith({ ...EIGHT, max_attempts: 3 }));

  expect(created.out.match(/max_attempts: 8\n/g)).toHaveLength(2);
  expect(
    created.out.match(/dead_letter_queue: "failed"\n +that is 8 attempts over about 2 hours/g),
  ).toHaveLength(2);
  expect(changed.out).toContain(`~ queues jobs
    max_attempts: 8 -> 3
    dead_letter_queue: "failed" -> "other"
    that is 3 attempts over about 3 minutes`);
  expect(rerouted.out).not.toContain('attempts');
  expect(created.out + changed.out).not.toMatch(STORED_NAMES);
});

test('Q19: apply counts stored policies, and those of the file', async ({
  varve: { apply, run },
}) => {
  await run('policies set retry ^pp delivery-limit=4');
  const queues = [{ name: 'pp4', backoff: { base: '1min' } }];
  const limit = (name, value) => [
    { name, pattern: '^pp', definition: { 'delivery-limit': value } },
  ];
  const dryRun = async (sections) => (await apply({ queues, ...sections }, ' --dry-run')).out;

  expect(await dryRun({})).toContain('with its policies, that is 5 attempts over about 12 minutes');
  expect(await dryRun({ policies: limit('retry', 20) })).toContain('that is 21 attempts');
  expect(await dryRun({ policies: [{ ...limit('first', 1)[0], priority: 1 }] })).toContain(
    'that is 2 attempts',
  );
  expect((await apply({ queues })).out).toContain('that is 5 attempts over about 12 minutes');
  expect((await run('queues info pp4')).out).toContain('5 attempts over about 12 minutes');
});

test('Q18 Q19: info and list use the aliases, and JSON and export do not', async ({
  varve: { apply, run },
}) => {
  await apply(documentWith(EIGHT));

  for (const command of ['queues info jobs', 'groups info orders billing']) {
    const { out } = await run(command);
    expect(out).toMatch(/^settings.max_attempts +8$/m);
    expect(out).toMatch(/^settings.dead_letter_queue +failed$/m);
    expect(out).toMatch(/^retries +8 attempts over about 2 hours$/m);
    expect(out).not.toMatch(STORED_NAMES);
  }
  for (const command of ['queues list', 'queues list --no-counts'])
    expect((await run(command)).out).toMatch(/"max_attempts":8,.*"dead_letter_queue":"failed"/);
  for (const command of ['queues info jobs --json', 'queues list --json', 'export']) {
    const { out } = await run(command);
    expect(out).toMatch(/"delivery_limit": ?7/);
    expect(out).not.toMatch(/dead_letter_queue|"retries"/);
  }
});

test('Q18: a route through an exchange keeps its names', async ({ varve: { run } }) => {
  await run('queues create jobs --dead-letter-exchange failures --dead-letter-routing-key k');

  const { out } = await run('queues info jobs');

  expect(out).toMatch(/dead_letter_exchange +failures\n.*dead_letter_routing_key +k\n/);
  expect(out).not.toContain('dead_letter_queue');
});

test('Q18: errors, warnings and previews use the aliases', async ({ varve: { apply, run } }) => {
  await apply(documentWith({ max_attempts: 8, dead_letter_queue: 'failed' }));
  const printedBy = async (command) => Object.values(await run(command)).join('\n');

  expect(
    await printedBy('queues create jobs --max-attempts 3 --dead-letter-queue failed'),
  ).toContain('exists with max_attempts 8, not 3');
  for (const resource of ['queues create jobs', 'groups create orders billing'])
    expect(await printedBy(`${resource} --max-attempts 8 --dead-letter-queue other`)).toContain(
      'exists with dead_letter_queue failed, not other',
    );
  expect(await printedBy('queues update jobs --max-attempts 2 --dry-run')).toContain(
    '(max_attempts)',
  );
});

test.for([
  [{ delivery_limit: 0 }, '1 attempt'],
  [{}, '300 attempts over about 25 hours'],
  [{ message_ttl: '1h' }, 'at most 300 attempts, until message_ttl ends'],
  [{ delivery_limit: 4 }, '5 attempts over about 75 seconds'],
  [{ delivery_limit: 4, backoff: { base: 0 } }, '5 attempts with no wait between them'],
  [{ delivery_limit: 2, backoff: { base: '100ms' } }, '3 attempts within a second'],
  [{ delivery_limit: 23, backoff: { base: '1m' } }, '24 attempts over about 107 minutes'],
  [{ delivery_limit: 2, backoff: { base: '20s', jitter: 1 } }, '3 attempts over about 30 seconds'],
  [
    { delivery_limit: 8_640_000_000, backoff: { base: '1s', factor: 1 } },
    '8,640,000,001 attempts over about 100,000 days',
  ],
  [{ backoff: BACKOFF }, undefined],
])('Q19: a queue with %j has %s', ([settings, text]) => {
  expect(queueRetriesText(settings, false)).toBe(text);
});

test('Q19: no time is claimed where a push target adds the waits, and a group has defaults', () => {
  expect(queueRetriesText({ delivery_limit: 4, single_active_consumer: true }, true)).toBe(
    '5 attempts',
  );
  expect(groupRetriesText({})).toBe('4 attempts over about 35 seconds');
});

test('Q18: a preview names the route that is removed as it was written', async ({
  varve: { run },
}) => {
  await run('queues create direct --max-attempts 3 --dead-letter-queue failed');
  await run('queues create routed --max-attempts 3 --dead-letter-exchange failures');
  const preview = async (queue, setting) =>
    (await run(`queues update ${queue} --set ${setting}=null --dry-run`)).out;

  expect(await preview('direct', 'dead_letter_queue')).toContain('(dead_letter_queue)');
  expect(await preview('routed', 'dead_letter_exchange')).toContain('(dead_letter_exchange)');
});

test('Q18: a sentence has one spelling, and no null', async ({ varve: { run } }) => {
  await run('queues create plain');
  const errorsOf = async (command) => (await run(`queues create ${command}`)).err;

  await run('queues create jobs --max-attempts 5');
  expect(await errorsOf('plain --max-attempts 3')).toMatch(
    /exists with no max_attempts, but the declaration has 3(?! \()/,
  );
  expect(await errorsOf('plain --dead-letter-queue failed')).toContain(
    'exists with no dead_letter_queue, but the declaration has failed',
  );
  await run('queues update jobs --lease 1min');
  expect(await errorsOf('jobs --lease 1min')).toContain(
    'exists with max_attempts 5, but the declaration has none',
  );
});

test.for([{ dead_letter_exchange: '' }, { dead_letter_routing_key: 'k' }])(
  'Q18: %j is only half a route, and keeps its name',
  (settings) => {
    expect(inGuideNames(settings)).toEqual(settings);
  },
);

test('Q18: a mismatch has no alias if either route goes through an exchange', () => {
  const direct = { dead_letter_exchange: '', dead_letter_routing_key: 'failed' };
  const routed = { ...direct, dead_letter_exchange: 'failures' };

  for (const sides of [
    { actual: direct, expected: routed },
    { actual: routed, expected: direct },
  ])
    expect(aliasDifference('dead_letter_exchange', sides)).toBeUndefined();
});

test('Q19: with a base of 0, a push target still adds its own waits', () => {
  expect(queueRetriesText({ delivery_limit: 4, backoff: { base: 0 } }, true)).toBe('5 attempts');
});
