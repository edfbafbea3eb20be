/** Synthesizes an application of several stacks with the installed construct, and prints what the test examines. */
import process from 'node:process';
import { App, Duration, aws_lambda as lambda, Stack } from 'aws-cdk-lib';
// biome-ignore lint/correctness/noUndeclaredDependencies: the test installs it beside the package.
import { AwsSolutionsChecks } from 'cdk-nag';
import { Varve } from 'varve/cdk';

const app = new App();
const [data, worker, plain] = ['data', 'worker', 'plain'].map((name) => new Stack(app, name));
const queues = ['short', 'long', 'longest', 'explicit', 'imported', 'worker', 'plain'].map(
  (name) => ({ name }),
);
const varve = new Varve(data, 'Varve', { stage: 'prod', definitions: { queues } });
const handler = (stack, id, seconds = 3) =>
  new lambda.Function(stack, id, {
    code: lambda.Code.fromInline('exports.handler = () => {}'),
    runtime: lambda.Runtime.NODEJS_26_X,
    handler: 'index.handler',
    timeout: Duration.seconds(seconds),
  });

const [short, both] = [handler(data, 'Short'), handler(worker, 'Both')];
varve.push({ queue: 'short' }, short);
varve.push({ queue: 'long' }, handler(data, 'Long', 120).addAlias('live'));
varve.push({ queue: 'longest' }, handler(data, 'Longest', 900));
varve.push({ queue: 'explicit' }, handler(data, 'Explicit', 60), { timeout: '45s' });
varve.push({ queue: 'imported' }, lambda.Function.fromFunctionName(data, 'Imported', 'imported'));
varve.push({ queue: 'plain' }, handler(plain, 'Plain'));
varve.push({ queue: 'worker' }, both);
varve.grantPublish(both, ['eu/orders', 'logs.*']);
varve.grantConsume(both, 'jobs');
varve.connect(short);
Varve.attach(data, { stage: 'other' }).connect(short);

const tableIn = (id, parameters) =>
  new Varve(new Stack(app, id), 'Varve', { stage: 'prod', parameters }).resources.getResource(
    'Table',
  );
Object.assign(tableIn('on', { DeletionProtection: false }), {
  deletionProtectionEnabled: true,
  sseSpecification: {
    sseEnabled: true,
    sseType: 'KMS',
    kmsMasterKeyId: 'arn:aws:kms:eu-west-1:123456789012:key/a',
  },
});
tableIn('off').addPropertyOverride('DeletionProtectionEnabled', false);

const { stacks } = app.synth();
const nagged = new AwsSolutionsChecks(app)
  .validateScope(app)
  .violations.flatMap(({ ruleName, violatingResources }) =>
    violatingResources.map(({ constructPath }) => `${constructPath} ${ruleName}`),
  );
const annotated = (type) =>
  app.node
    .findAll()
    .filter(({ node }) =>
      node.metadata.some((one) => one.type === type && one.data.includes('varve:')),
    )
    .map(({ node }) => node.id);
const warned = annotated('aws:cdk:warning');
const noted = annotated('aws:cdk:info');
const mistaken = Varve.attach(new Stack(new App(), 's'), {
  stage: 'prod',
  definitions: { queues: [{ name: 'q', maxLength: 1 }] },
});
const templates = Object.fromEntries(stacks.map(({ id, template }) => [id, template.Resources]));
process.stdout.write(
  JSON.stringify({ ...templates, nagged, warned, noted, errors: mistaken.node.validate() }),
);
