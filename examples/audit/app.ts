/** The CDK application: Varve, a bucket with Object Lock, and the function that archives to it every hour. */
import { readFileSync } from 'node:fs';
import process from 'node:process';
import { App, CfnOutput, CliCredentialsStackSynthesizer, Duration, Stack } from 'aws-cdk-lib';
import { TreatMissingData } from 'aws-cdk-lib/aws-cloudwatch';
import { Rule, Schedule } from 'aws-cdk-lib/aws-events';
import { LambdaFunction } from 'aws-cdk-lib/aws-events-targets';
import { PolicyStatement } from 'aws-cdk-lib/aws-iam';
import { Architecture, Runtime } from 'aws-cdk-lib/aws-lambda';
import { NodejsFunction } from 'aws-cdk-lib/aws-lambda-nodejs';
import { Bucket, ObjectLockRetention } from 'aws-cdk-lib/aws-s3';
import { Varve } from 'varve/cdk';
import { parse } from 'yaml';

/** A deleted tenant can be erased once its newest file is this old. */
const LOCK = Duration.days(30);

// Set for the emulator of `varve local`, on which the roles of `cdk bootstrap` cannot upload assets.
const emulator = process.env['AWS_ENDPOINT_URL'];
const props = emulator ? { synthesizer: new CliCredentialsStackSynthesizer() } : {};
const stack = new Stack(new App(), 'audit', props);

const bucket = new Bucket(stack, 'Files', {
  versioned: true,
  objectLockDefaultRetention: ObjectLockRetention.governance(LOCK),
  enforceSSL: !emulator,
});
const archive = new NodejsFunction(stack, 'Archive', {
  entry: 'archive.ts',
  runtime: Runtime.NODEJS_26_X,
  architecture: Architecture.ARM_64,
  memorySize: 512,
  timeout: Duration.minutes(15),
  retryAttempts: 0,
  environment: { BUCKET: bucket.bucketName },
  bundling: { bundleAwsSDK: true },
});
archive.addToRolePolicy(
  new PolicyStatement({
    actions: ['s3:ListBucket', 's3:ListBucketVersions', 's3:GetObject', 's3:PutObject'],
    resources: [bucket.bucketArn, bucket.arnForObjects('audit/*')],
  }),
);
// It deletes expired files, but can neither change nor bypass a lock.
archive.addToRolePolicy(
  new PolicyStatement({
    actions: [
      's3:GetObjectVersion',
      's3:GetObjectRetention',
      's3:GetObjectLegalHold',
      's3:DeleteObjectVersion',
    ],
    resources: [bucket.arnForObjects('audit/data/*')],
  }),
);
new Rule(stack, 'Hourly', {
  schedule: Schedule.rate(Duration.hours(1)),
  targets: [new LambdaFunction(archive)],
});
// A gap fails only one run, so give this alarm an action that reaches someone.
archive.metricErrors({ period: Duration.hours(1) }).createAlarm(stack, 'Failed', {
  threshold: 1,
  evaluationPeriods: 1,
  treatMissingData: TreatMissingData.NOT_BREACHING,
});

const definitions = parse(readFileSync('varve.yaml', 'utf8'));
const varve = new Varve(stack, 'Varve', { stage: 'audit', emulator, definitions });
varve.grantConsume(archive, ['audit.*']);

new CfnOutput(stack, 'Destination', { value: bucket.s3UrlForObject('audit') });
new CfnOutput(stack, 'Function', { value: archive.functionName });
