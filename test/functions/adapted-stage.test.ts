/** An application from before `assist` gets no function that lacks its changes, and no new finding of cdk-nag 2. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  App,
  CfnOutput,
  CfnWaitConditionHandle,
  aws_lambda as lambda,
  Stack,
  Tags,
} from 'aws-cdk-lib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Varve } from '../../lib/deploy/cdk/varve.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { TEMPLATE } from './small-template.ts';

const invoke = (name: string) => ({
  Effect: 'Allow',
  Action: 'lambda:InvokeFunction',
  Resource: {
    'Fn::Sub': `arn:aws:lambda:\${AWS::Region}:123456789012:function:varve-prod-${name}`,
  },
});

function functionResources(id: string, Variables: object, callees: string[]) {
  const { Type, Properties } = TEMPLATE.Resources.PushRole;
  const Policies = [{ PolicyName: id, PolicyDocument: { Statement: callees.map(invoke) } }];
  return {
    [`${id}LogGroup`]: { Type: 'AWS::Logs::LogGroup' },
    [`${id}Role`]: { Type, Properties: { ...Properties, Policies } },
    [`${id}LambdaFunction`]: {
      Type: 'AWS::Lambda::Function',
      Properties: {
        Code: { S3Bucket: 'code', S3Key: 'code.zip' },
        Handler: 'index.handler',
        Runtime: 'nodejs24.x',
        Role: { 'Fn::GetAtt': [`${id}Role`, 'Arn'] },
        Environment: { Variables },
      },
    },
  };
}

const CALLER = { VARVE_ASSIST_FUNCTION: 'varve-prod-assist' };
const FUNCTIONS = {
  ...functionResources('Maintain', CALLER, ['assist', 'push']),
  ...functionResources('Deliver', CALLER, ['assist', 'push']),
  ...functionResources('Assist', {}, ['push']),
};

function createStage(props: object = {}, functions: object = FUNCTIONS): Varve {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const Resources = { ...TEMPLATE.Resources, ...functions };
  writeFileSync(join(folder.path, 'template.json'), JSON.stringify({ ...TEMPLATE, Resources }));
  writeFileSync(join(folder.path, 'code.zip'), 'code');
  vi.spyOn(lambda.Code, 'fromAsset').mockImplementation(() => lambda.Code.fromCfnParameters());
  onTestFinished(() => vi.restoreAllMocks());
  const stack = new Stack(new App({ outdir: join(folder.path, 'out') }), 'shop');
  const parameters = { AutoExpress: 'true', TableReadUnits: 0, TableWriteUnits: 0 };
  return new Varve(stack, 'Varve', { stage: 'prod', template: folder.path, parameters, ...props });
}

function synthesize(varve: Varve) {
  const { template } = App.of(varve).synth().getStackArtifact('shop');
  return {
    text: JSON.stringify(template, (key, value) => (key === 'Metadata' ? undefined : value)),
    notes: varve.node.metadata.filter(({ data }) => String(data).includes('varve:assist')),
  };
}

test.for(['MaintainRole', 'DeliverLambdaFunction', 'MaintainLogGroup'])(
  'CDK6: an application that uses only %s gets no assist, and a note',
  (id) => {
    const varve = createStage();
    varve.resources.getResource(id);

    const { text, notes } = synthesize(varve);

    expect(text).not.toMatch(/assist/i);
    expect(text).toContain('varve-prod-push');
    expect(notes).toMatchObject([{ type: 'aws:cdk:info', data: expect.stringContaining(id) }]);
  },
);

const output = (read) => (stack, resource) =>
  new CfnOutput(stack, 'Out', { value: read(resource) });
const handle = (stack) => new CfnWaitConditionHandle(stack, 'Handle');

test.for([
  ['the name', 'LogGroup', output((one) => one.ref), ['LogGroup']],
  ['an attribute', 'Role', output((one) => one.attrArn), ['Role']],
  ['getAtt', 'Role', output((one) => one.getAtt('Arn').toString()), ['Role']],
  ['the name', 'LambdaFunction', output((one) => one.ref), ['LambdaFunction', 'LogGroup', 'Role']],
  [
    'a dependency',
    'LogGroup',
    (stack, one) => handle(stack).addResourceDependency(one),
    ['LogGroup'],
  ],
  ['the node', 'LogGroup', (stack, one) => handle(stack).node.addDependency(one), ['LogGroup']],
])('CDK6: a reference to %s of its %s keeps only what it needs', ([, part, refer, kept]) => {
  const varve = createStage();
  refer(Stack.of(varve), varve.resources.node.findChild(`Assist${part}`));
  varve.resources.getResource('MaintainLambdaFunction');

  const { text, notes } = synthesize(varve);

  const ids = Object.keys(JSON.parse(text).Resources);
  expect(new Set(ids.flatMap((id) => /Assist([A-Za-z]+[a-z])/.exec(id)?.[1] ?? []))).toEqual(
    new Set(kept),
  );
  expect(ids).toEqual(expect.arrayContaining(text.match(/VarveStackAssist\w*/g)));
  expect(text).not.toMatch(/VARVE_ASSIST_FUNCTION|:varve-prod-assist/);
  expect(notes).toHaveLength(1);
});

test('CDK6: a suppression by path counts as a use', () => {
  const varve = createStage();
  const role = varve.resources.node.findChild('DeliverRole');
  role.addMetadata('cdk_nag', { rules_to_suppress: [{ id: 'AwsSolutions-IAM5' }] });

  expect(synthesize(varve).text).not.toMatch(/assist/i);
});

test.for([
  { ids: ['Table', 'PushRole'] },
  { ids: ['MaintainRole', 'AssistRole'] },
  { ids: ['MaintainRole'], assist: true },
])('CDK6: assist stays with %j', ({ ids, assist }) => {
  const varve = createStage({ assist });
  Tags.of(varve).add('team', 'shop');
  for (const id of ids) varve.resources.getResource(id);

  const { text, notes } = synthesize(varve);

  for (const part of ['AssistLambdaFunction', 'VARVE_ASSIST_FUNCTION', ':varve-prod-assist'])
    expect(text).toContain(part);
  expect(notes).toEqual([]);
});

test('CDK6: assist: false removes it without a note', () => {
  expect(synthesize(createStage({ assist: false }))).toEqual({
    text: expect.not.stringMatching(/assist/i),
    notes: [],
  });
});

test('CDK6: a value of assist that cannot apply is refused', () => {
  expect(() => createStage({ assist: 'false' })).toThrow('assist must be true or false');
});

test("CDK7: a role suppresses the wildcards that came with 0.7.0, and not an application's", () => {
  const role = createStage().resources.getResource('PushRole');
  const [{ applies_to: patterns }] = role.getMetadata('cdk_nag').rules_to_suppress;
  const isSuppressed = (resource: string): boolean =>
    patterns.some(({ regex }) => new RegExp(regex.slice(1, -1)).test(`Resource::${resource}`));
  const arn = (service: string, name: string) =>
    `arn:<AWS::Partition>:${service}:<AWS::Region>:<AWS::AccountId>:${name}`;
  const added = [
    arn('dynamodb', 'table/<VarveStackTable04640444>.*'),
    arn('logs', 'log-group:/aws/lambda/varve-prod-assist:*'),
  ];

  expect([...added, '*', arn('dynamodb', 'table/*')].filter(isSuppressed)).toEqual(added);
});
