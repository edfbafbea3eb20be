/** Stacks that were written for an earlier release, synthesized with this one. */
import { readdirSync, readFileSync } from 'node:fs';
import { Annotations, App, aws_iam as iam, aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { beforeEach, expect, test, vi } from 'vitest';
import { VarveStage } from '../../lib/deploy/cdk/stage.ts';
import { createStack, UPDATED } from './fake-stack.ts';
import { addFunction, definitionsIn, releasedApp } from './released-app.ts';
import RELEASED from './released-templates.json' with { type: 'json' };

// Only the built package has the custom resource's bundle and the stage's template.
beforeEach(() => {
  vi.spyOn(lambda.Code, 'fromAsset').mockImplementation(() => lambda.Code.fromCfnParameters());
});

const synthesized = (stack) => stack.node.root.synth().getStackArtifact(stack.artifactId);

/** As CloudFormation sends them. A reference becomes the logical id. */
const resolved = (properties) =>
  JSON.parse(
    JSON.stringify(properties),
    (_, value) => value['Fn::Join']?.[1].join('') ?? value['Fn::GetAtt']?.[0] ?? value.Ref ?? value,
  );

test.for(Object.keys(RELEASED))(
  "CDK3: an update from the template of %s keeps an operator's changes, and so does its rollback",
  async (commit) => {
    const { template } = synthesized(releasedApp(VarveStage.attach));
    const { Document, Derived } = definitionsIn(template);
    const next = resolved({ ...RELEASED['1efb4520'], Document, Derived });
    const old = resolved(RELEASED[commit]);
    await using stack = createStack();
    stack.aws.createdSeconds = Date.parse(UPDATED) / 1_000 - 60;
    await stack.create(old);
    const { streams, queues, groups } = await stack.exported();
    const [jobs, reports] = queues;
    await stack.operate({
      streams: [{ ...streams[1], max_length: 100_000 }],
      queues: [
        { ...jobs, max_length: 100_000, push: { ...jobs.push, concurrency: 1 } },
        { ...reports, push: { ...reports.push, timeout: '4m' } },
      ],
      groups: [{ ...groups[0], max_attempts: 9 }],
    });
    await stack.api.call('DELETE /v1/streams/old');
    const operated = await stack.exported();
    const expected = structuredClone(operated);
    // The function has two minutes, and nobody has chosen a timeout for its target.
    expected.queues[0].push.timeout = '130s';

    expect(await stack.update(next, old)).toBe('SUCCESS');
    expect(await stack.exported()).toEqual(expected);
    await stack.undoUpdate(old, next);
    expect(await stack.exported()).toEqual(operated);
  },
);

test('CDK3: a stack that takes over a target marks it as moved, with its default timeout', () => {
  const app = new App();
  const [data, worker] = ['data', 'worker'].map((name) => new Stack(app, name));
  const varve = VarveStage.attach(data, {
    stage: 'shop',
    definitions: { queues: [{ name: 'q' }] },
  });
  const handler = addFunction(worker, 'Handler');
  varve.push({ queue: 'q' }, handler);
  varve.connect(handler);

  expect(JSON.parse(definitionsIn(synthesized(worker).template).Derived)).toEqual({
    timeouts: [{ name: 'q' }],
    movedTargets: [{ name: 'q' }],
  });
});

test('IN31: a number that JSON would turn into null is refused', () => {
  const stack = new Stack(new App(), 'data');
  const schedule = { name: 's', queue: 'q', every: '1h', message: { json: { limit: Number.NaN } } };
  VarveStage.attach(stack, { stage: 'shop', definitions: { schedules: [schedule] } });

  expect(() => synthesized(stack)).toThrow('message.json.limit is NaN');
});

const HOME = { account: '111111111111', region: 'eu-west-1' };
const PARTNER = 'arn:aws:iam::222222222222:role/partner';

/** Stands for `Varve`, whose names are checked. */
class OwnStage extends VarveStage {}

function notedStack(prepare = (_stack) => {}) {
  const stack = new Stack(new App(), 'shop');
  prepare(stack);
  const queues = ['longest', 'explicit', 'imported'].map((name) => ({ name }));
  const groups = [{ stream: 'orders', name: 'billing' }];
  const varve = VarveStage.attach(stack, { stage: 'shop', definitions: { queues, groups } });
  const billing = addFunction(stack, 'Billing');
  varve.push({ queue: 'longest' }, addFunction(stack, 'Longest', 900));
  varve.push({ queue: 'explicit' }, addFunction(stack, 'Explicit', 60), { timeout: '45s' });
  varve.push({ queue: 'imported' }, lambda.Function.fromFunctionName(stack, 'Imported', 'other'));
  varve.push({ stream: 'orders', group: 'billing' }, billing);
  varve.connect(billing);
  VarveStage.attach(stack, { stage: 'other' }).connect(billing);
  const own = {
    streams: [{ name: 'orders', max_length: 10 }],
    groups: [{ stream: 'ordres', name: 'g' }],
  };
  new OwnStage(stack, 'Own', { stage: 'own', definitions: own }).noteFirstDeployment();
  varve.grant(iam.Role.fromRoleArn(stack, 'Partner', PARTNER));
  return synthesized(stack).messages.map(
    ({ level, entry }) => `${level} ${/varve:[\w-]+/.exec(entry.data)?.[0] ?? entry.data}`,
  );
}

test('CDK4: every note is an info, and the guide names it', () => {
  const guide = readFileSync('docs/reference/cdk.md', 'utf8');
  const named = [...guide.matchAll(/^\| `(varve:[\w-]+)`/gm)].map(([, id]) => `info ${id}`);

  // The note about assist needs a template, so adapted-stage.test.ts checks it.
  expect(new Set([...notedStack(), 'info varve:assist'])).toEqual(new Set(named));
});

test('CDK4: a note can be acknowledged', () => {
  const notes = notedStack((stack) => Annotations.of(stack).acknowledgeInfo('varve:timeout'));

  expect(notes).toContain('info varve:variable');
  expect(notes).not.toContain('info varve:timeout');
});

test('CDK4: the construct annotates in one place, apart from the warning of a new parameter value', () => {
  const sources = readdirSync('lib/deploy/cdk').map((name) =>
    readFileSync(`lib/deploy/cdk/${name}`, 'utf8'),
  );

  expect(sources.join().match(/\.add(?:Info|Warning|Error|Deprecation)\w*/g)).toEqual([
    '.addInfoV2',
    '.addWarningV2',
  ]);
});

const info = (text) => ({ level: 'info', entry: { data: expect.stringContaining(text) } });

function homeStage() {
  const app = new App();
  const stack = new Stack(app, 'shop', { env: HOME });
  return { app, stack, varve: VarveStage.attach(stack, { stage: 'shop' }) };
}

test.each([
  ['account', '222222222222'],
  ['region', 'us-east-1'],
])(
  "CDK5: a function in another %s is refused only if it imports the stage's URL",
  (part, value) => {
    const synthesize = (url) => {
      const { app, varve } = homeStage();
      const other = new Stack(app, 'other', { env: { ...HOME, [part]: value } });
      const caller = addFunction(other, 'Caller');
      varve.grantPublish(caller, 'orders');
      if (url) caller.addEnvironment('VARVE_URL', url);
      return synthesized(other).messages;
    };
    const cause = `in the ${part} ${value}, but the stage is in ${HOME[part]}`;

    expect(() => synthesize()).toThrow(cause);
    expect(synthesize('https://scoped.example')).toMatchObject([info(cause)]);
  },
);

test("CDK5: another account's role, which may have been admitted by hand, gets only a note", () => {
  const synthesize = (arn, principal) => {
    const { stack, varve } = homeStage();
    varve.grantConsume(iam.Role.fromRoleArn(stack, 'Caller', arn), 'orders');
    const permission = { functionName: 'varve-shop-scoped', action: 'lambda:InvokeFunctionUrl' };
    if (principal) new lambda.CfnPermission(stack, 'Permission', { ...permission, principal });
    return synthesized(stack).messages;
  };

  const noted = [info('account 222222222222, and the stage is in 111111111111')];

  expect(synthesize(PARTNER)).toMatchObject(noted);
  expect(synthesize(PARTNER, '333333333333')).toMatchObject(noted);
  expect(synthesize(PARTNER, PARTNER)).toEqual([]);
  expect(synthesize(`arn:aws:iam::${HOME.account}:role/own`)).toEqual([]);
});

test('A18: grantView gives a role only view', () => {
  const { stack, varve } = homeStage();
  const caller = addFunction(stack, 'Caller');
  varve.grantView(caller, ['orders', 'eu/*']);

  expect(caller.role.node.findChild('VarveScopes-shop').value).toBe('view:*/orders view:*/eu%2F*');
});

test('grant lets an operator find the URL for --stage, which a connected function has already', () => {
  const { stack, varve } = homeStage();
  varve.grant(new iam.User(stack, 'Operator'));
  varve.connect(addFunction(stack, 'Caller'));
  const lookups = Object.entries(resolved(synthesized(stack).template.Resources)).flatMap(
    ([id, { Properties }]) =>
      (Properties?.PolicyDocument?.Statement ?? [])
        .filter(({ Action }) => Action.includes('lambda:GetFunctionUrlConfig'))
        .map(({ Resource }) => `${id} ${Resource}`),
  );

  expect(lookups).toEqual([expect.stringMatching(/^Operator.*:function:varve-shop-api$/)]);
});
