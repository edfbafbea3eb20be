/** What the construct gives its custom resource, so that a deployment checks the table's layout. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { App, aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { Template } from 'aws-cdk-lib/assertions';
import { expect, onTestFinished, test, vi } from 'vitest';
import { VERSION } from '../../lib/core/version.ts';
import { Varve } from '../../lib/deploy/cdk/varve.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { TEMPLATE } from './small-template.ts';

test.for([
  ['its own table', '', { Ref: expect.stringContaining('Table') }],
  ['a restored table', 'restored', 'restored'],
])('U7: the custom resource gets the version, and may read %s', ([, ServingTable, Table]) => {
  using folder = temporaryFolder();
  const Parameters = { ...TEMPLATE.Parameters, ServingTable: { Type: 'String' } };
  writeFileSync(join(folder.path, 'template.json'), JSON.stringify({ ...TEMPLATE, Parameters }));
  vi.spyOn(lambda.Code, 'fromAsset').mockImplementation(() => lambda.Code.fromCfnParameters());
  onTestFinished(() => vi.restoreAllMocks());
  const stack = new Stack(new App(), 'shop');
  const parameters = { AutoExpress: 'true', TableReadUnits: 0, TableWriteUnits: 0, ServingTable };
  new Varve(stack, 'Varve', { stage: 'prod', template: folder.path, parameters });

  const template = Template.fromStack(stack);
  const propertiesOf = (type) =>
    Object.values(template.findResources(type)).map(({ Properties }) => Properties);

  const [{ Serving }] = propertiesOf('Custom::VarveDefinitions');
  expect(Serving).toEqual({ Table, Version: VERSION });
  const { Resource } = propertiesOf('AWS::IAM::Policy')
    .flatMap(({ PolicyDocument }) => PolicyDocument.Statement)
    .find(({ Action }) => Action === 'dynamodb:GetItem');
  expect(JSON.stringify(Resource)).toContain(ServingTable || Serving.Table.Ref);
});
