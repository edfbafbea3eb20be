/** The CDK application: Varve, the three functions, and their permissions. */
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { App, CfnOutput, CliCredentialsStackSynthesizer, Duration, Stack } from 'aws-cdk-lib';
import { Runtime } from 'aws-cdk-lib/aws-lambda';
import { NodejsFunction } from 'aws-cdk-lib/aws-lambda-nodejs';
import { Varve } from 'varve/cdk';
import { parse } from 'yaml';

// Set for the emulator of `varve local`, on which the roles of `cdk bootstrap` cannot upload assets.
const emulator = process.env['AWS_ENDPOINT_URL'];
const props = emulator ? { synthesizer: new CliCredentialsStackSynthesizer() } : {};
const stack = new Stack(new App(), 'example', props);

function lambda(name: string): NodejsFunction {
  const settings = { runtime: Runtime.NODEJS_26_X, timeout: Duration.seconds(20) };
  return new NodejsFunction(stack, name, {
    entry: `${name}.ts`,
    bundling: { minify: true, keepNames: true },
    ...settings,
  });
}

const checkout = lambda('checkout');
const billing = lambda('billing').addEnvironment('CURRENCIES', process.env['CURRENCIES'] ?? 'EUR');
const jobs = lambda('jobs');

const definitions = parse(readFileSync('varve.yaml', 'utf8'));
const parameters = { AutoExpress: 'all' };
const varve = new Varve(stack, 'Varve', { stage: 'example', emulator, definitions, parameters });
varve.grantPublish(checkout, 'orders');
varve.grantPublish(billing, ['outbox', 'jobs']);
varve.grantPublish(jobs, 'outbox');
varve.push({ stream: 'orders', group: 'billing' }, billing);
varve.push({ queue: 'jobs' }, jobs);

new CfnOutput(stack, 'Checkout', { value: checkout.functionName });
new CfnOutput(stack, 'Billing', { value: billing.functionName });
