/** A handler that would fail on Lambda also fails in the rehearsal. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Lambda } from '@aws-sdk/client-lambda';
import { expect, test } from 'vitest';
import { ownerOf } from '../../../../scripts/local/deploy.ts';
import { temporaryFolder } from '../../../support/temporary-folder.ts';
import { stageOfRun } from '../stage.ts';

const HANDLER = `exports.handler = async () => {
  try { return require('./library.mjs').name; } catch ({ code }) { return code; }
};`;

test('DR22: a CommonJS handler cannot require an ES module', async () => {
  using folder = temporaryFolder();
  const files = { 'index.js': HANDLER, 'library.mjs': "export const name = 'loaded';" };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder.path, name), text);
  const args = ['-m', 'zipfile', '-c', 'code.zip', ...Object.keys(files)];
  execFileSync('python3', args, { cwd: folder.path });
  const lambda = new Lambda(ownerOf(stageOfRun().endpoint));
  const { Role } = await lambda.getFunctionConfiguration({ FunctionName: 'varve-local-api' });
  const FunctionName = 'unbundled';
  await lambda.createFunction({
    FunctionName,
    Role,
    Runtime: 'nodejs26.x',
    Handler: 'index.handler',
    Timeout: 60,
    Code: { ZipFile: readFileSync(join(folder.path, 'code.zip')) },
  });

  const { Payload } = await lambda.invoke({ FunctionName });
  await lambda.deleteFunction({ FunctionName });

  expect(JSON.parse(Payload.transformToString())).toBe('ERR_REQUIRE_ESM');
});
