import { expect, test } from 'vitest';
import { REGION } from '../../../scripts/local/deploy.ts';
import { runScript } from '../../support/run-script.ts';
import { stageOfRun } from './stage.ts';

test('the smoke test signs its requests, and skips what an HTTP API cannot do', async () => {
  const { httpApiUrl, client } = stageOfRun();
  const smoke = runScript(
    ['lib/cli/varve.ts', 'smoke', httpApiUrl, '--sign=execute-api', '--timeout=90'],
    {
      AWS_REGION: REGION,
      AWS_ACCESS_KEY_ID: client.accessKeyId,
      AWS_SECRET_ACCESS_KEY: client.secretAccessKey,
    },
  );

  expect(await smoke.result).toEqual({
    code: 0,
    output: expect.stringContaining('5 passed, 0 failed, 2 skipped'),
  });
});
