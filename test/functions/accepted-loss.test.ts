/** A deployment removes or repeats messages only with `acceptLoss`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { App, Stack as CdkStack, aws_lambda as lambda } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { afterEach, expect, test, vi } from 'vitest';
import { Varve } from '../../lib/deploy/cdk/varve.ts';
import { ok } from '../support/queues/queue-steps.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { createStack, logged } from './fake-stack.ts';
import { TEMPLATE } from './small-template.ts';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
});

type Stack = ReturnType<typeof createStack>;

const accepting = (document: object, acceptLoss: object) => ({
  Document: JSON.stringify(document),
  AcceptLoss: JSON.stringify(acceptLoss),
});
const policy = (pattern: string) => ({ name: 'cap', pattern, definition: { 'max-length': 1 } });
const QUEUES = [{ name: 'logs' }, { name: 'login-audit' }];

function fixOf({ aws }: Stack): object {
  return JSON.parse(/acceptLoss: (\{.*?\}\})/.exec(aws.response.Reason)[1]);
}

async function publish({ api }: Stack, path: string, count: number): Promise<void> {
  const messages = Array.from({ length: count }, () => ({ text: 'a' }));
  await ok(api, `POST /v1/${path}/messages`, { messages });
}

async function depthOf({ api }: Stack, queue: string): Promise<number> {
  return (await ok(api, `GET /v1/queues/${queue}`)).depth;
}

test.for([
  [
    {},
    { queues: [QUEUES[0], { name: 'login-audit', max_length: 1 }] },
    { 'login-audit': { max_length: 1 } },
  ],
  [{}, { policies: [policy('^log')] }, { cap: { max_length: 1 } }],
  [{ policies: [policy('^logs')] }, { policies: [policy('^log')] }, { cap: { pattern: '^log' } }],
])('CDK8: from %j to %j needs the acceptLoss that the failure gives', async ([from, to, fix]) => {
  await using stack = createStack();
  const [old, next] = [
    { queues: QUEUES, ...from },
    { queues: QUEUES, ...to },
  ];
  await stack.create(old);
  await publish(stack, 'queues/login-audit', 3);
  const before = await stack.exported();

  expect(await stack.update(next, old)).toBe('FAILED');
  expect(stack.aws.response.Reason).toContain('"login-audit" would lose about 2 messages');
  expect(fixOf(stack)).toEqual(fix);
  await stack.rollBack(next, old);
  expect([await stack.exported(), logged('rollback_incomplete')]).toEqual([before, []]);
  expect(await depthOf(stack, 'login-audit')).toBe(3);

  expect(await stack.update(accepting(next, fix), old)).toBe('SUCCESS');
  expect(await depthOf(stack, 'login-audit')).toBe(1);
});

test('CDK8: a consent covers neither another value nor another resource', async () => {
  await using stack = createStack();
  const limited = (logs: number, audit = 9) => ({
    queues: [
      { name: 'logs', max_length: logs },
      { name: 'login-audit', max_length: audit },
    ],
  });
  await stack.create(limited(9));
  for (const { name } of QUEUES) await publish(stack, `queues/${name}`, 3);
  const consent = { logs: { max_length: 2 } };

  expect(await stack.update(accepting(limited(1), consent), limited(9))).toBe('FAILED');
  expect(await stack.update(accepting(limited(2, 2), consent), limited(9))).toBe('FAILED');
  expect(fixOf(stack)).toEqual({ 'login-audit': { max_length: 2 } });
  expect(await stack.update(accepting(limited(2, 3), consent), limited(9))).toBe('SUCCESS');
});

test('CDK8: a value can be accepted as the definitions spell it', async () => {
  await using stack = createStack();
  const old = { queues: [{ name: 'logs' }] };
  await stack.create(old);
  await publish(stack, 'queues/logs', 1);
  const next = { queues: [{ name: 'logs', expires: '168h' }] };
  expect(await stack.update(next, old)).toBe('FAILED');
  expect(await stack.update(accepting(next, { logs: { expires: '168h' } }), old)).toBe('SUCCESS');
});

test('CDK8 GS4: a renamed group needs the start of the old one, or consent', async () => {
  await using stack = createStack();
  const streams = [{ name: 's' }];
  const pushed = (name: string, start = 'first') => ({
    streams,
    groups: [{ stream: 's', name, start, push: { function: 'f' } }],
  });
  const unpushed = { streams, groups: [{ stream: 's', name: 'old', start: 'first' }] };
  await stack.create(unpushed);
  await publish(stack, 'streams/s', 3);
  const { claim } = await ok(stack.api, 'POST /v1/streams/s/groups/old/receive', { max: 3 });
  await ok(stack.api, 'POST /v1/streams/s/groups/old/ack', { claim });
  await stack.update(pushed('old'), unpushed);

  expect(await stack.update(pushed('new'), pushed('old'))).toBe('FAILED');
  expect(stack.aws.response.Reason).toContain('start: "group:old"');
  const fix = fixOf(stack);
  expect(fix).toEqual({ 's/new': { start: 'first' } });
  await stack.rollBack(pushed('new'), pushed('old'));
  expect(await stack.targets()).toEqual({ old: 'f' });

  expect(await stack.update(pushed('next', 'group:old'), pushed('old'))).toBe('SUCCESS');
  await stack.rollBack(pushed('next', 'group:old'), pushed('old'));
  expect([await stack.targets(), logged('rollback_incomplete')]).toEqual([{ old: 'f' }, []]);

  expect(await stack.update(accepting(pushed('new'), fix), pushed('old'))).toBe('SUCCESS');
  expect(await stack.targets()).toEqual({ new: 'f' });
});

const group = (name: string, target?: string, start = 'first') => ({
  stream: 's',
  name,
  start,
  ...(target && { push: { function: target } }),
});

test('CDK8 GS5: a second group for a function needs consent, unless the first loses its target', async () => {
  await using stack = createStack();
  const withGroups = (...groups: object[]) => ({ streams: [{ name: 's' }], groups });
  const old = withGroups(group('old', 'f'));
  const both = withGroups(group('old', 'f'), group('new', 'f', 'group:old'));
  const handedOver = withGroups(group('old'), group('new', 'f', 'group:old'));
  await stack.create(old);

  expect(await stack.update(both, old)).toBe('FAILED');
  expect(stack.aws.response.Reason).toMatch(/twice.*delete the push target of "old"/);
  const fix = fixOf(stack);
  expect(await stack.update(handedOver, old)).toBe('SUCCESS');
  expect(await stack.targets()).toEqual({ new: 'f' });
  await stack.rollBack(handedOver, old);

  expect(await stack.update(accepting(both, fix), old)).toBe('SUCCESS');
  expect(await stack.update(old, both)).toBe('SUCCESS');
  await stack.rollBack(old, both);
  expect(await stack.targets()).toEqual({ old: 'f', new: 'f' });
  expect(logged('rollback_incomplete')).toEqual([]);
});

test('CDK9: a rollback restores a target that then gets messages again', async () => {
  await using stack = createStack();
  const declared = (lease: string, ...groups: object[]) => ({
    streams: [{ name: 's' }],
    queues: [{ name: 'q', lease }],
    groups,
  });
  const old = declared('1m', group('a', 'f'), group('b', 'g'));
  const failed = declared('2m', group('a'), group('b', 'f'));
  await stack.create(old);
  expect(await stack.update(failed, old)).toBe('SUCCESS');
  await publish(stack, 'streams/s', 3);
  await stack.api.call('DELETE /v1/streams/s/groups/b/push');
  const { claim } = await ok(stack.api, 'POST /v1/streams/s/groups/b/receive', { max: 3 });
  await ok(stack.api, 'POST /v1/streams/s/groups/b/ack', { claim });
  await ok(stack.api, 'PUT /v1/streams/s/groups/b/push', { function: 'f' });

  await stack.rollBack(failed, old);
  expect(logged('rollback_incomplete')).toEqual([]);
  expect(await stack.targets()).toEqual({ a: 'f', b: 'g' });
  expect((await stack.exported()).queues).toEqual([{ name: 'q', lease: '1m' }]);
});

test('CDK9: a rollback leaves out only the entry that would remove messages', async () => {
  await using stack = createStack();
  const [old, failed] = ['1m', '2m'].map((lease) => ({
    queues: QUEUES.map((queue) => ({ ...queue, lease, max_length: 1 })),
  }));
  await stack.create(old);
  await stack.update(failed, old);
  // An operator lifts a limit just after the rollback has read the stage.
  const send = fetch;
  let exports = 0;
  vi.stubGlobal('fetch', async (url, init) => {
    const response = await send(url, init);
    if (init.method === 'GET' && url.includes('/v1/definitions') && ++exports === 3) {
      await ok(stack.api, 'PATCH /v1/queues/logs', { max_length: null });
      await publish(stack, 'queues/logs', 3);
    }
    return response;
  });

  await stack.rollBack(failed, old);
  expect(logged('rollback_incomplete')).toMatchObject([
    { reason: expect.stringContaining('"logs" would lose') },
  ]);
  expect((await stack.exported()).queues).toMatchObject([
    { name: 'login-audit', lease: '1m' },
    { name: 'logs', lease: '2m' },
  ]);
  expect(await depthOf(stack, 'logs')).toBe(3);
});

test('CDK9: a rollback restores its entries although the failed limits would now lose messages', async () => {
  await using stack = createStack();
  const old = { queues: [{ name: 'logs', lease: '1m' }] };
  const failed = { queues: [{ name: 'logs', lease: '2m', max_length: 1 }] };
  await stack.create(old);
  expect(await stack.update(failed, old)).toBe('SUCCESS');
  await ok(stack.api, 'PATCH /v1/queues/logs', { max_length: null });
  await publish(stack, 'queues/logs', 3);

  await stack.rollBack(failed, old);
  expect(logged('rollback_incomplete')).toEqual([]);
  expect((await stack.exported()).queues).toEqual([{ name: 'logs', lease: '1m' }]);
  expect(await depthOf(stack, 'logs')).toBe(3);
});

test('CDK8: the construct and an attached stage pass acceptLoss to the custom resource', () => {
  using folder = temporaryFolder();
  writeFileSync(join(folder.path, 'template.json'), JSON.stringify(TEMPLATE));
  vi.spyOn(lambda.Code, 'fromAsset').mockImplementation(() => lambda.Code.fromCfnParameters());
  const app = new App();
  const [own, other] = [new CdkStack(app, 'shop'), new CdkStack(app, 'audit')];
  const [logs, jobs] = [{ logs: { max_age: '7D' } }, { jobs: { max_length: 1 } }];
  const parameters = { AutoExpress: 'true', TableReadUnits: 0, TableWriteUnits: 0 };
  new Varve(own, 'Varve', { stage: 'prod', template: folder.path, parameters, acceptLoss: logs });
  for (const acceptLoss of [logs, jobs]) Varve.attach(other, { stage: 'prod', acceptLoss });

  const expectAccepted = (stack: CdkStack, accepted: object): void =>
    Template.fromStack(stack).hasResourceProperties('Custom::VarveDefinitions', {
      AcceptLoss: JSON.stringify(accepted),
    });
  expect(() => Varve.attach(other, { stage: 'prod', acceptLoss: true })).toThrow('name each value');
  expectAccepted(own, logs);
  expectAccepted(other, { ...logs, ...jobs });
});
