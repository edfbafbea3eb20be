/** The checks that compare a deployment with the account, whichever command started it. */
import { PassThrough } from 'node:stream';
import { expect, test, vi } from 'vitest';
import { UsageError } from '../../lib/core/usage-error.ts';
import { Account } from '../../lib/deploy/stage/account.ts';
import { confirmDeployment } from '../../lib/deploy/stage/confirm-deployment.ts';
import { Stage } from '../../lib/deploy/stage/stage.ts';
import { resolveSettings } from '../../lib/deploy/stages-file.ts';
import { confirm } from '../../lib/system/confirm.ts';
import { ACCOUNT, fakeStage, xml } from './fake-account.ts';

const KEY = 'arn:aws:kms:eu-west-1:123456789012:key/1234abcd';
const NAMED = { region: 'eu-west-1' };

/** The stage `prod` with a key and 2 GB. */
const WITH_KEY = {
  ServerlessDeploymentBucket: {},
  ApiLambdaFunction: { Properties: { MemorySize: 2048 } },
  AccountPolicy: {
    Properties: { PolicyDocument: { Statement: [{ Action: ['kms:Decrypt'], Resource: [KEY] }] } },
  },
};

const deployed = (template?: object) =>
  fakeStage(() => template && xml({ TemplateBody: JSON.stringify(template) }));

/** With an `answer`, it runs on a terminal. */
async function attempt(stage: Stage, { param, stages, answer, ...flags }) {
  const [warn, questions] = [vi.fn(), []];
  const ask = (question: string) => {
    questions.push(question);
    return confirm(question, { input: new PassThrough().end(`${answer}\n`) });
  };
  const confirmation = { ...resolveSettings({ stage: 'prod', param, stages }), ...flags };
  const operator = { warn, ask: answer === undefined ? undefined : ask };
  const error = await confirmDeployment(stage, confirmation, operator).catch((cause) => cause);
  return { error, questions, warnings: warn.mock.calls.join('\n') };
}

test.for([
  ['no file', {}, ['memory_mb', 'kms_key']],
  [
    'a file without the section',
    { stages: 'test/cli/stages-0.11.0.yml' },
    ['memory_mb', 'kms_key'],
  ],
  ['only the key', { param: { kms_key: KEY } }, ['memory_mb']],
  ['another key', { param: { kms_key: `${KEY}0`, memory_mb: '1024' } }, ['kms_key']],
])('DR15: with %s, a script is refused, and told what would go', async ([, flags, names]) => {
  const { error, warnings } = await attempt(deployed({ Resources: WITH_KEY }), {
    ...NAMED,
    ...flags,
  });

  expect(warnings.match(/(?<=^ {2})\w+/gm)).toEqual(names);
  expect(error).toBeInstanceOf(UsageError);
  expect(error.message).toContain('add --yes');
});

test.for([
  [{ answer: '' }, 'cancelled', 1],
  [{ answer: 'y' }, undefined, 1],
  [{ answer: '', yes: true }, undefined, 0],
])('DR15: on a terminal, %j decides whether settings go', async ([flags, reason, asked]) => {
  const { error, questions, warnings } = await attempt(deployed({ Resources: WITH_KEY }), flags);

  expect(error?.message).toBe(reason);
  expect(questions).toEqual(Array(asked).fill('Remove these settings from varve-prod?'));
  expect(warnings).toContain(`kms_key: ${KEY} (messages are unreadable`);
});

test.for([{}, { yes: true }, { yes: true, answer: 'y' }])(
  'DR16: a script with %j must name the region of a new stage',
  async (flags) => {
    const { error } = await attempt(deployed(), flags);

    expect(error).toBeInstanceOf(UsageError);
    expect(error.message).toContain(
      `create varve-prod in account ${ACCOUNT} in eu-west-1; to do that, add --region eu-west-1`,
    );
    expect((await attempt(deployed(), { ...flags, ...NAMED })).error).toBeUndefined();
  },
);

test('DR16: on a terminal, a deployment asks before it creates a stage in a configured region', async () => {
  expect(await attempt(deployed(), { answer: '' })).toMatchObject({
    error: { message: 'cancelled' },
    questions: [`Create varve-prod in account ${ACCOUNT} in eu-west-1?`],
  });
});

test.for([
  ['varve template', { Parameters: { Stage: {} }, Resources: { ApiLambdaFunction: {} } }],
  ['CDK', { Resources: { VarveStackTable04640444: {} } }],
])('DR21: a stack from %s is refused, also with --yes', async ([, template]) => {
  const { error, warnings } = await attempt(deployed(template), { ...NAMED, yes: true });

  expect(error).toBeInstanceOf(UsageError);
  expect([error.message, warnings]).toEqual([expect.stringContaining('varve template'), '']);
});

test("DR20: the emulators' runtime is refused for AWS", async () => {
  const onEmulator = deployed();
  // Its requests still go to the stub.
  const account = new Account('eu-west-1', {}, onEmulator.account.config.credentials);
  const flags = { ...NAMED, param: { runtime: 'nodejs24.x' } };

  expect((await attempt(onEmulator, flags)).error).toBeUndefined();
  const { error } = await attempt(new Stage(account, ACCOUNT, 'prod'), flags);
  expect(error.message).toContain('only a label for emulators');
});
