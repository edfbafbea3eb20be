/** The custom resource of `varve/cdk`, and the check of definitions at synthesis. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { definitionErrors } from '../../lib/deploy/cdk/definitions.ts';
import { runs } from '../support/property-runs.ts';
import { createStack, targetsOf } from './fake-stack.ts';

const pushed = (name, target = 'f') => ({ name, push: { function: target } });

const MISTAKES = [
  { maxAttempts: 2 },
  { name: '' },
  { name: 7 },
  { lease: 'soon' },
  { push: 'f' },
  { push: { url: 'f' } },
  { push: { function: 'f', batchSize: 5 } },
];
const entries = (...owners) =>
  fc
    .tuple(
      ...owners.map((owner) =>
        fc.constantFrom(
          [],
          owner,
          ...['f', 'g'].map((to) => ({ ...owner, ...pushed(owner.name, to) })),
        ),
      ),
    )
    .map((all) => all.flat());
const documents = (mistakes) =>
  fc
    .tuple(
      entries({ stream: 's', name: 'a' }, { super_stream: 'p', name: 'b' }),
      entries({ name: 'q' }),
      fc.option(fc.constantFrom(...mistakes), { freq: 2 }),
    )
    .map(([groups, queues, mistake]) => ({
      isValid: !mistake,
      document: {
        streams: [{ name: 's' }],
        super_streams: [{ name: 'p', partitions: 2 }],
        groups: mistake ? [...groups, { stream: 's', ...pushed('c'), ...mistake }] : groups,
        queues,
      },
    }));

test('CDK1: every rollback succeeds and restores the targets, and a target from elsewhere stays', async () => {
  const foreign = { stream: 's', ...pushed('foreign', 'theirs') };
  const mistakes = [
    ...MISTAKES,
    { stream: 'missing' },
    { name: 'foreign' },
    { ...foreign, maxAttempts: 2 },
  ];
  const deployments = fc.array(fc.tuple(documents(mistakes), fc.boolean()), {
    minLength: 4,
    maxLength: 6,
  });
  await fc.assert(
    fc.asyncProperty(deployments, async (all) => {
      await using stack = createStack({ Attached: 'true' });
      await stack.api.call('POST /v1/definitions', {
        body: { streams: [{ name: 's' }], groups: [foreign] },
      });
      let deployed: object | undefined;
      for (const [{ document, isValid }, failsLater] of all) {
        expect(await stack.deploy(document, deployed)).toBe(isValid ? 'SUCCESS' : 'FAILED');
        if (isValid && !failsLater) deployed = document;
        else expect(await stack.rollBack(document, deployed)).toBe('SUCCESS');
        expect(await stack.targets()).toEqual({ ...targetsOf(deployed), foreign: 'theirs' });
      }
      expect(await stack.delete(deployed ?? {})).toBe('SUCCESS');
      expect(await stack.targets()).toEqual({ foreign: 'theirs' });
    }),
    { numRuns: runs(60) },
  );
});

test('CDK1: removing a target leaves its replacement, and accepts a deleted queue', async () => {
  await using stack = createStack();
  const document = { queues: [pushed('replaced'), pushed('deleted'), pushed('own')] };
  await stack.create(document);
  await stack.api.call('PUT /v1/queues/replaced/push', { body: { function: 'theirs' } });
  await stack.api.call('DELETE /v1/queues/deleted');

  expect(await stack.update({}, document)).toBe('SUCCESS');
  expect(await stack.targets()).toEqual({ replaced: 'theirs' });
});

test('CDK1: a rollback or deletion succeeds without the API, and its response is retried', async () => {
  await using stack = createStack({ Attached: 'true' });
  const [old, next] = [{ queues: [pushed('a')] }, { queues: [pushed('b')] }];
  stack.aws.isApiGone = true;

  expect(await stack.update(next, old)).toBe('FAILED');
  stack.aws.lostResponses = 3;
  expect(await stack.undoUpdate(old, next)).toBe('SUCCESS');
  expect(await stack.delete(old)).toBe('SUCCESS');
});

test('CDK1: only the rollback of its creation lifts the protection of the table', async () => {
  await using stack = createStack({ Table: { Name: 't', Protected: 'true' } });
  for (const step of ['create', 'undoCreate', 'create', 'update', 'undoUpdate', 'delete']) {
    await stack[step]({}, {});
    expect(stack.aws.isProtected, step).toBe(step !== 'undoCreate');
  }
});

test('CDK1: without definitions it needs no API, and its rollback leaves an older table protected', async () => {
  await using stack = createStack({ Table: { Name: 't', Protected: 'true' } });
  Object.assign(stack.aws, { isApiGone: true, createdSeconds: Date.now() / 1_000 - 86_400 });
  expect(await stack.create({})).toBe('SUCCESS');
  await stack.undoCreate({});
  expect(stack.aws.isProtected).toBe(true);
});

test("FD19: an update applies its definitions although the stack's own table was deleted", async () => {
  await using stack = createStack({ Table: { Name: 't', Protected: 'true' } });
  const document = { queues: [pushed('q')] };
  stack.aws.tableError = 'AccessDeniedException';
  expect(await stack.update(document, {})).toBe('FAILED');
  stack.aws.tableError = 'com.amazonaws.dynamodb.v20120810#ResourceNotFoundException';
  expect(await stack.create(document)).toBe('FAILED');
  expect(await stack.update(document, {})).toBe('SUCCESS');
  expect(await stack.targets()).toEqual({ q: 'f' });
});

const errorsIn = (document) => definitionErrors(document, (value) => value === '<token>');

test("CDK2: synthesis reports the API's error", async () => {
  await using stack = createStack();
  const variants = [
    ...MISTAKES,
    { filter: { region: 'eu' } },
    { filter: 'eu' },
    { filter: '' },
    { filter: null },
    { filter: 7 },
  ];
  await fc.assert(
    fc.asyncProperty(documents(variants), async ({ document: body }) => {
      const { detail } = (
        await stack.api.call('POST /v1/definitions?dry_run=true', { body })
      ).json();
      expect(errorsIn(body)).toEqual(detail ? [`definitions: ${detail}`] : []);
    }),
  );
});

test('CDK2: a token is allowed as any value, and hides no mistake beside it', () => {
  const t = '<token>';
  const valid = {
    super_streams: [
      { name: 'a', partitions: t },
      { name: 'b', binding_keys: [t] },
    ],
    queues: [
      {
        name: t,
        type: 'priority',
        max_priority: t,
        push: { url: t, secrets: [t], rate: { calls: t } },
      },
    ],
    groups: [{ stream: t, name: t, start: t, filter: { region: t }, push: { function: t } }],
    exchanges: [{ name: 'x', type: t }],
    bindings: [
      {
        source: 'x',
        destination: t,
        destination_type: 'queue',
        routing_key: 2,
        arguments: { n: 1.5 },
      },
    ],
    policies: [{ name: 'p', pattern: t, definition: { 'max-length': t } }],
  };
  const withQueue = (queue) =>
    errorsIn({ ...valid, queues: [...valid.queues, { name: 'q', lease: t, ...queue }] }).join();

  expect(errorsIn(valid)).toEqual([]);
  expect(withQueue({ maxLength: t })).toContain('queues[1] ("q"): unknown field "maxLength"');
  expect(withQueue({ max_length: -1 })).toContain('max_length: must be an integer');
});

test('SC6: a stack deletes the schedules that it no longer declares, and leaves those from elsewhere', async () => {
  await using stack = createStack();
  const schedule = (name) => ({ name, queue: 'q', every: '1h', message: { text: 'a' } });
  const of = (...names) => ({ queues: [{ name: 'q' }], schedules: names.map(schedule) });
  const names = async () =>
    (await stack.api.call('GET /v1/schedules')).json().items.map(({ name }) => name);
  await stack.create(of('a'));
  await stack.api.call('PUT /v1/schedules/theirs', { body: { ...schedule(), every: '2h' } });
  await stack.update(of('b'), of('a'));
  expect(await names()).toEqual(['b', 'theirs']);
  await stack.undoUpdate(of('a'), of('b'));
  expect(await stack.update(of('a', 'theirs'), of('a'))).toBe('FAILED');
  await stack.undoUpdate(of('a'), of('a', 'theirs'));
  expect(await names()).toEqual(['a', 'theirs']);
  expect(definitionErrors({ schedules: [{ ...schedule('a'), every: 5 }] }, () => false)[0]).toMatch(
    /every: must be at least 1s/,
  );
});

test('CDK1: a failed creation says how to find what its rollback leaves', async () => {
  await using stack = createStack({ Table: { Name: 'varve-shop', Protected: 'true' } });
  const document = { groups: [{ stream: 'missing', name: 'g' }] };

  expect(await stack.create(document)).toBe('FAILED');
  expect(stack.aws.response.Reason).toMatch(/does not exist.*varve doctor --stage shop/);
  expect(await stack.update(document, {})).toBe('FAILED');
  expect(stack.aws.response.Reason).not.toContain('doctor');
});

test.for([
  [{ v: { N: '13' } }, 'Run `varve upgrade --table served --region test`'],
  [{ v: { N: '14' }, w: { N: '13' }, t: { N: '4102444800000' } }, 'from 2100-01-01T00:00:00'],
])('U7: a new version fails on the layout item %j, and rolls back', async ([item, reason]) => {
  await using stack = createStack();
  const old = { Document: '{}' };
  const next = { ...old, Serving: { Table: 'served', Version: '0.12.0' } };
  stack.aws.layoutItems = { served: item };

  expect(await stack.update(next, old)).toBe('FAILED');
  expect(stack.aws.response.Reason).toContain(reason);
  expect(await stack.undoUpdate(next, next)).toBe('SUCCESS');

  stack.aws.layoutItems = { served: { v: { N: '14' } } };
  expect(await stack.update(next, old)).toBe('SUCCESS');
});
