/** The CDK application: Varve, and the function that sends the webhooks. */
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { App, CliCredentialsStackSynthesizer, Duration, Stack } from 'aws-cdk-lib';
import { Runtime } from 'aws-cdk-lib/aws-lambda';
import { NodejsFunction } from 'aws-cdk-lib/aws-lambda-nodejs';
import { Varve } from 'varve/cdk';
import { parse } from 'yaml';
import { MOCK_URL } from './customers.ts';
import { TARGET_SETTINGS } from './webhooks.ts';

// Set for the emulator of `varve local`, on which the roles of `cdk bootstrap` cannot upload assets.
const emulator = process.env['AWS_ENDPOINT_URL'];
const props = emulator ? { synthesizer: new CliCredentialsStackSynthesizer() } : {};
const stack = new Stack(new App(), 'webhooks', props);

const send = new NodejsFunction(stack, 'send', {
  entry: 'send.ts',
  runtime: Runtime.NODEJS_26_X,
  timeout: Duration.seconds(20),
  bundling: { minify: true, keepNames: true },
  environment: { CUSTOMERS_URL: MOCK_URL },
});

const definitions = parse(readFileSync('varve.yaml', 'utf8'));
const varve = new Varve(stack, 'Varve', { stage: 'webhooks', emulator, definitions });
const { batchSize, concurrency } = TARGET_SETTINGS;
varve.push({ queue: 'webhooks' }, send, { batch_size: batchSize, concurrency });
