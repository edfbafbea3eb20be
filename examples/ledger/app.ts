/** The CDK application: Varve, and the function and table of the balances. */
import process from 'node:process';
import { App, CfnOutput, CliCredentialsStackSynthesizer, Duration, Stack } from 'aws-cdk-lib';
import { AttributeType, BillingMode, Table } from 'aws-cdk-lib/aws-dynamodb';
import { Runtime } from 'aws-cdk-lib/aws-lambda';
import { NodejsFunction } from 'aws-cdk-lib/aws-lambda-nodejs';
import { Varve } from 'varve/cdk';

/** To rebuild, add a name. */
const MODELS = ['balances'];

// Set for the emulator of `varve local`, on which the roles of `cdk bootstrap` cannot upload assets.
const emulator = process.env['AWS_ENDPOINT_URL'];
const props = emulator ? { synthesizer: new CliCredentialsStackSynthesizer() } : {};
const stack = new Stack(new App(), 'ledger', props);

const table = new Table(stack, 'Models', {
  partitionKey: { name: 'model', type: AttributeType.STRING },
  sortKey: { name: 'account', type: AttributeType.STRING },
  billingMode: BillingMode.PAY_PER_REQUEST,
});
const balances = new NodejsFunction(stack, 'Balances', {
  entry: 'lambda.ts',
  runtime: Runtime.NODEJS_26_X,
  timeout: Duration.seconds(20),
  environment: { TABLE: table.tableName },
  bundling: { bundleAwsSDK: true },
});
table.grant(balances, 'dynamodb:UpdateItem');

const settings = { start: 'first', ordering: 'key', on_failure: 'hold', max_attempts: 20 } as const;
const definitions = {
  streams: [{ name: 'accounts' }],
  groups: MODELS.map((name) => ({ stream: 'accounts', name, ...settings })),
};
// A new model gets the events that the function has already seen for the others.
const acceptLoss = Object.fromEntries(
  MODELS.map((name) => [`accounts/${name}`, { start: 'first' }]),
);
const varve = new Varve(stack, 'Varve', { stage: 'ledger', emulator, definitions, acceptLoss });
for (const group of MODELS) varve.push({ stream: 'accounts', group }, balances);

new CfnOutput(stack, 'Table', { value: table.tableName });
