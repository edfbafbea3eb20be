/** The clone's own serverless.yml, and the update of a stage that the last release deployed. */
import { join } from 'node:path';
import { CloudFormation } from '@aws-sdk/client-cloudformation';
import { Lambda } from '@aws-sdk/client-lambda';
import { expect, test } from 'vitest';
import { VERSION } from '../../../lib/core/version.ts';
import { ownerEnvironment, ownerOf, REGION } from '../../../scripts/local/deploy.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { runScript } from '../../support/run-script.ts';
import { isUnavailable, LAST_RELEASE, unpackRelease } from '../../upgrade/released-build.ts';
import { stageOfRun } from './stage.ts';

const { endpoint } = stageOfRun();
const TOOLS = { osls: 'node_modules/osls/bin/serverless.js', varve: 'lib/cli/varve.ts' };
const SETTINGS = [
  'insecure=true',
  'tls_only=false',
  'handler=dist/api.buffered',
  'invoke_mode=BUFFERED',
  'schedules=false',
].flatMap((setting) => ['--param', setting]);

const ended = (code: number, text = '') => ({ code, output: expect.stringContaining(text) });

test.skipIf(isUnavailable(LAST_RELEASE)).for(IS_FULL ? ['osls', 'varve'] : ['osls'])(
  'DR18 DR20: %s deploy updates a stage of the last release, and keeps its resources and messages',
  { timeout: 600_000 },
  async (tool) => {
    const StackName = `varve-by-${tool}`;
    const run = (program: string, command: string, ...more: string[]) =>
      runScript(
        [program, ...command.split(' '), ...more, '--stage', `by-${tool}`, '--region', REGION],
        {
          ...ownerEnvironment(endpoint),
          AWS_REGION: undefined,
          SLS_AWS_MONITORING_FREQUENCY: '200',
        },
      ).result;
    const resources = async () => {
      const found = await new CloudFormation(ownerOf(endpoint)).describeStackResources({
        StackName,
      });
      return found.StackResources.map(
        (one) => `${one.LogicalResourceId} ${one.PhysicalResourceId}`,
      ).sort();
    };
    const runtimes = async () => {
      const { Functions } = await new Lambda(ownerOf(endpoint)).listFunctions({ MaxItems: 50 });
      const own = Functions.filter(({ FunctionName }) => FunctionName.startsWith(StackName));
      return own.map(({ Runtime }) => Runtime);
    };
    using released = unpackRelease(LAST_RELEASE, ['.']);
    expect(await run(join(released.path, TOOLS.varve), 'deploy', ...SETTINGS)).toEqual(ended(0));
    expect(await run(TOOLS.varve, 'publish orders --create before')).toEqual(ended(0));
    const before = await resources();

    expect(await run(TOOLS[tool], 'deploy')).toEqual(ended(2, 'schedules: false'));
    expect(await runtimes()).toEqual(Array(5).fill('nodejs24.x'));
    expect(await run(TOOLS[tool], 'deploy', ...SETTINGS)).toEqual(ended(0));

    expect(await resources()).toEqual(before);
    expect(await runtimes()).toEqual(Array(5).fill('nodejs26.x'));
    expect(await run(TOOLS.varve, 'publish orders after')).toEqual(ended(0));
    expect(await run(TOOLS.varve, 'read orders --raw')).toEqual(ended(0, 'before\nafter\n'));
    expect(await run(TOOLS.varve, 'status')).toEqual(ended(0, VERSION));
    expect(await run(TOOLS.osls, 'info')).toEqual(ended(0, `${StackName}-maintain`));
    expect(await run(TOOLS.osls, 'logs --function api')).toEqual(ended(0, 'START'));
    expect(await run(TOOLS.varve, 'remove --yes')).toEqual(ended(0));
  },
);
