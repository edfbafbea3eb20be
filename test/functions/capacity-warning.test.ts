/** Each tool warns of `auto_express: all` on a provisioned table, and of nothing else. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { App, aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { Varve } from '../../lib/deploy/cdk/varve.ts';
import { accountChecks } from '../../lib/deploy/stage/account-checks.ts';
import { fakeStage } from '../cli/fake-account.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { pluginWith } from './plugin-with.ts';
import { TEMPLATE } from './small-template.ts';

describe.each([
  ['all', 16, [expect.stringMatching(/table's 16 a second; .*--auto-express all --provisioned/)]],
  ['all', 0, []],
  ['true', 16, []],
])('auto_express %s with %i write units', (value, units, expected) => {
  test('T19: the warnings of a deployment', () => {
    const { hooks, notices } = pluginWith({
      auto_express: value,
      table_read_units: String(units),
      table_write_units: String(units),
    });

    hooks['package:initialize']();

    expect(notices()).toEqual(expected);
  });

  test('T19: the warnings of the construct', () => {
    using folder = temporaryFolder();
    writeFileSync(join(folder.path, 'template.json'), JSON.stringify(TEMPLATE));
    vi.spyOn(lambda.Code, 'fromAsset').mockImplementation(() => lambda.Code.fromCfnParameters());
    onTestFinished(() => vi.restoreAllMocks());
    const { node } = new Varve(new Stack(new App(), 'shop'), 'Varve', {
      stage: 'prod',
      template: folder.path,
      parameters: { AutoExpress: value, TableReadUnits: units, TableWriteUnits: units },
    });
    const warnings = node.metadata.filter(({ type }) => type === 'aws:cdk:warning');
    expect(warnings.map(({ data }) => data)).toEqual(expected);
  });

  test('T19: the warnings of varve doctor', async () => {
    const stage = fakeStage(() => ({
      Table: { TableStatus: 'ACTIVE', ProvisionedThroughput: { WriteCapacityUnits: units } },
      Configuration: { Environment: { Variables: { VARVE_AUTO_EXPRESS: value } } },
    }));
    vi.spyOn(stage.account.s3, 'send').mockResolvedValue({});
    const warnings = [];
    for await (const { name, status, detail, fix } of accountChecks(stage)) {
      if (status === 'warning') warnings.push(`${detail}; ${fix}`);
      if (name === 'table') break;
    }
    expect(warnings).toEqual(expected);
  });
});
