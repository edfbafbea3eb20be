/** The archives of each way to deploy are complete, and a user's function reaches them with its own role. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import {
  CloudFormationClient,
  CreateStackCommand,
  DescribeStacksCommand,
  waitUntilStackCreateComplete,
} from '@aws-sdk/client-cloudformation';
import { AttachRolePolicyCommand, CreateRoleCommand, IAMClient } from '@aws-sdk/client-iam';
import {
  CreateFunctionCommand,
  GetFunctionUrlConfigCommand,
  InvokeCommand,
  LambdaClient,
} from '@aws-sdk/client-lambda';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { ownerEnvironment, ownerOf, REGION } from '../../../scripts/local/deploy.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { createUrlApi } from '../../support/url-api.ts';
import { createUser } from '../deployed/account.ts';
import { functionUrlOn } from '../deployed/stage.ts';
import { expectEveryRouteToWork } from './every-route.ts';

const PROJECT = 'tarball/archives';
const VARVE = '../node_modules/.bin/varve';

/** The emulator's host name does not show that requests need a signature. */
const PUBLISHER = `
  import { connect } from 'varve/client';
  import { signedFetch } from 'varve/client/lambda';
  globalThis.fetch = () => Promise.reject(new Error('fetch was called'));
  const varve = connect({ fetch: signedFetch(), transport: 'node', retry: { attempts: 1 } });
  export const handler = () =>
    varve.stream('signed').publish({ text: 'by role' }, { create: true }).catch(({ status, message }) => ({ status, message }));`;

/** Closes the URL again, which the construct opens on an emulator. */
const CDK_APP = `
  import { App, CliCredentialsStackSynthesizer, Stack } from 'aws-cdk-lib';
  import { Varve } from 'varve/cdk';
  const stack = new Stack(new App(), 'varve-cdk', { synthesizer: new CliCredentialsStackSynthesizer() });
  const varve = new Varve(stack, 'Varve', { stage: 'cdk', emulator: process.env.AWS_ENDPOINT_URL });
  varve.resources.getResource('ApiLambdaFunctionUrl').addPropertyOverride('AuthType', 'AWS_IAM');`;

const LAMBDA_TRUST = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    { Effect: 'Allow', Principal: { Service: 'lambda.amazonaws.com' }, Action: 'sts:AssumeRole' },
  ],
});

export function testArchives({ at, sh, env, emulator }) {
  const owner = () => ownerOf(emulator());
  const run = (command: string) =>
    sh(PROJECT, command, {
      ...env,
      ...ownerEnvironment(emulator()),
      CDK_NOTICES: 'false',
      SLS_AWS_MONITORING_FREQUENCY: '200',
    });

  beforeAll(async () => {
    mkdirSync(at(PROJECT));
    writeFileSync(at(PROJECT, 'publisher.js'), PUBLISHER);
    await run(
      '../node_modules/.bin/esbuild publisher.js --bundle --platform=node --outfile=index.js',
    );
    await run('python3 -m zipfile -c publisher.zip index.js');
  });

  /** By the name of the stage, which is also that of the stack after `varve-`. */
  const DEPLOYMENTS = {
    async deploy() {
      const stages = parse(await run(`${VARVE} deploy --print-stages`));
      writeFileSync(at(PROJECT, 'stages.yml'), JSON.stringify({ ...stages, deploy: stages.local }));
      await run(`${VARVE} deploy --stage deploy --region us-east-1 --stages stages.yml`);
    },
    async template() {
      await run(`${VARVE} template --stage local --out template`);
      const Bucket = 'archives';
      const s3 = new S3Client({ ...owner(), forcePathStyle: true });
      await s3.send(new CreateBucketCommand({ Bucket }));
      for (const name of readdirSync(at(PROJECT, 'template'))) {
        const Body = readFileSync(at(PROJECT, 'template', name));
        await s3.send(new PutObjectCommand({ Bucket, Key: `varve/${name}`, Body }));
      }
      const client = new CloudFormationClient(owner());
      const stack = { StackName: 'varve-template', Capabilities: ['CAPABILITY_IAM'] };
      const Parameters = Object.entries({ Stage: 'template', CodeBucket: Bucket }).map(
        ([ParameterKey, ParameterValue]) => ({ ParameterKey, ParameterValue }),
      );
      const TemplateURL = `${emulator()}/${Bucket}/varve/template.json`;
      await client.send(new CreateStackCommand({ ...stack, TemplateURL, Parameters }));
      const waiting = { client, minDelay: 1, maxDelay: 1, maxWaitTime: 120 };
      await waitUntilStackCreateComplete(waiting, stack);
    },
    async cdk() {
      writeFileSync(at(PROJECT, 'app.js'), CDK_APP);
      writeFileSync(at(PROJECT, 'cdk.json'), '{ "app": "node app.js" }');
      await run('npx cdk bootstrap; npx cdk deploy --method direct --require-approval never');
    },
  };

  async function describeStage(stage: string): Promise<{ url: string; policy: string }> {
    const { Stacks } = await new CloudFormationClient(owner()).send(
      new DescribeStacksCommand({ StackName: `varve-${stage}` }),
    );
    const { FunctionUrl } = await new LambdaClient(owner()).send(
      new GetFunctionUrlConfigCommand({ FunctionName: `varve-${stage}-api` }),
    );
    const output = Stacks[0].Outputs.find(({ OutputKey }) =>
      /(?<!Scoped)ClientPolicyArn/.test(OutputKey),
    );
    return { url: functionUrlOn(emulator(), FunctionUrl), policy: output.OutputValue };
  }

  /** Returns the result of a new function whose role has only these policies. */
  async function publishWith(name: string, url: string, policies: readonly string[]) {
    const iam = new IAMClient(owner());
    const { Role } = await iam.send(
      new CreateRoleCommand({ RoleName: name, AssumeRolePolicyDocument: LAMBDA_TRUST }),
    );
    for (const PolicyArn of policies)
      await iam.send(new AttachRolePolicyCommand({ RoleName: name, PolicyArn }));
    const lambda = new LambdaClient(owner());
    await lambda.send(
      new CreateFunctionCommand({
        FunctionName: name,
        Role: Role.Arn,
        Runtime: 'nodejs26.x',
        Handler: 'index.handler',
        Timeout: 60,
        Code: { ZipFile: readFileSync(at(PROJECT, 'publisher.zip')) },
        Environment: { Variables: { VARVE_URL: url } },
      }),
    );
    const { Payload } = await lambda.send(new InvokeCommand({ FunctionName: name }));
    return JSON.parse(Payload.transformToString());
  }

  // A template gets its archives from the same packaging as a deployment.
  test.for(IS_FULL ? Object.keys(DEPLOYMENTS) : ['deploy', 'cdk'])(
    'DR8: those of %s serve every route, and a function with the Node transport publishes',
    async (stage) => {
      await DEPLOYMENTS[stage]();
      const { url, policy } = await describeStage(stage);
      const credentials = await createUser(emulator(), `${stage}-client`, [policy]);
      const signing = { credentials, region: REGION, service: 'lambda' };
      const api = createUrlApi({ url, signing });

      await expectEveryRouteToWork(api);
      expect(await publishWith(`${stage}-stranger`, url, [])).toMatchObject({ status: 403 });
      expect(await publishWith(`${stage}-publisher`, url, [policy])).toMatchObject({ stored: 1 });
      const { text } = await api.call('GET /v1/streams/signed/messages?from=0');
      expect(JSON.parse(text).messages).toMatchObject([{ text: 'by role' }]);
    },
  );
}
