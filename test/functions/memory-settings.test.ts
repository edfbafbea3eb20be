/** Settings bring every function within an account's limit on memory, and a refused deployment names them. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { qualify } from '../../lib/cli/qualify/qualify.ts';
import { settingsOf } from '../../lib/deploy/stages-file.ts';
import { denied, fakeStage, xml } from '../cli/fake-account.ts';
import { fullTest } from '../support/full-test.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { pluginWith } from './plugin-with.ts';

const refusal = (mb: number) =>
  `Resource handler returned message: "'MemorySize' value failed to satisfy constraint: Member must have value less than or equal to ${mb} (Service: Lambda, Status Code: 400)"`;

test.each([
  [refusal(512), {}, ['add --param memory_mb=512 --param maintain_memory_mb=512, or']],
  [refusal(512), { memory_mb: '512' }, ['add --param maintain_memory_mb=512, or']],
  [refusal(3_008), { push_memory_mb: '4096' }, ['add --param push_memory_mb=3008, or']],
  ["'Timeout' value failed to satisfy constraint: less than or equal to 900", {}, []],
])('DR6: after %s with %j, varve deploy advises %j', (reason, param, expected) => {
  const { hooks, notices } = pluginWith(param);

  hooks.error(new Error(`An error occurred: MaintainLambdaFunction - ${reason}.`));

  expect(notices()).toEqual(expected.map((advice) => expect.stringContaining(advice)));
});

test.each([
  ['maintain_memory_mb', '511', 512],
  ['maintain_memory_mb', '10241', 512],
  ['memory_mb', '127', 128],
])('DR6: %s cannot be %s', (name, value, min) => {
  expect(() => settingsOf({ stage: 'prod', param: { [name]: value } })).toThrow(
    `--param ${name} must be a whole number from ${min} to 10240`,
  );
});

fullTest(
  'DR6: varve qualify names the settings that an account refuses',
  async () => {
    using folder = temporaryFolder();
    let isCreated = false;
    const stage = fakeStage((action: string) => {
      if (action === 'CreateStack' || action === 'DeleteStack') {
        isCreated = action === 'CreateStack';
        return xml({ StackId: 'id' });
      }
      if (action === 'DescribeStackEvents') return xml({ ResourceStatusReason: refusal(512) });
      if (action !== 'DescribeStacks') return denied();
      return isCreated ? xml({ StackStatus: 'CREATE_FAILED' }) : undefined;
    });
    vi.spyOn(stage.account.s3, 'send').mockImplementation(async ({ constructor: { name } }) => {
      if (name === 'HeadBucketCommand') throw Object.assign(new Error(), { name: 'NotFound' });
      return {};
    });
    const context = {
      options: { json: true },
      host: { stderr: { write: vi.fn() } },
      warn: vi.fn(),
      ask: vi.fn(),
      print: vi.fn(),
    };
    const out = join(folder.path, 'report.json');

    await expect(qualify(context, stage, { out, like: 'default' })).rejects.toThrow('failed');

    expect(JSON.parse(readFileSync(out, 'utf8')).checks).toContainEqual(
      expect.objectContaining({
        name: 'deployment',
        fix: expect.stringContaining('--param memory_mb=512 --param maintain_memory_mb=512'),
      }),
    );
  },
  120_000,
);
