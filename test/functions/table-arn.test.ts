/** CloudFormation cannot read an attribute of a deleted table. A reference to its name works, and orders the resources. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { App, aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Varve } from '../../lib/deploy/cdk/varve.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { TEMPLATE } from './small-template.ts';

test("FD19: the construct builds the table's ARN from a reference to its name", () => {
  using folder = temporaryFolder();
  writeFileSync(join(folder.path, 'template.json'), JSON.stringify(TEMPLATE));
  vi.spyOn(lambda.Code, 'fromAsset').mockImplementation(() => lambda.Code.fromCfnParameters());
  onTestFinished(() => vi.restoreAllMocks());
  const app = new App();
  const stack = new Stack(app, 'shop');
  const parameters = { AutoExpress: 'true', TableReadUnits: 0, TableWriteUnits: 0 };
  const { resources } = new Varve(stack, 'Varve', {
    stage: 'prod',
    template: folder.path,
    parameters,
  });
  const table = stack.resolve(resources.getResource('Table').logicalId);

  const template = JSON.stringify(app.synth().getStackArtifact(stack.artifactId).template);

  expect(template).toContain(`":table/",{"Ref":"${table}"}`);
  expect(template).not.toContain(`"Fn::GetAtt":["${table}"`);
});
