/** Push calls to an unchanged SQS handler in Python. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { run } from '../../../scripts/local/tools.ts';
import { callerOf, callOf, endpoint, NEVER } from '../../support/push/calls.ts';
import { projectionServer, pushDeposits } from '../../support/push/projection.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const PACKAGES = ['aws-lambda-powertools==3.42.3', 'pydantic==2.14.4'];
const folder = temporaryFolder();
const python = join(folder.path, 'bin/python');

beforeAll(async () => {
  await run('python3', ['-m', 'venv', folder.path]);
  await run(python, ['-m', 'pip', 'install', '--quiet', '--no-compile', ...PACKAGES]);
  return () => folder[Symbol.dispose]();
}, 180_000);

test.each([
  ['standard', [41]],
  ['validating', [41]],
  ['fifo', [41, 42, 43]],
  ['fifo-by-group', [41, 43]],
])(
  'PU8: the %s processor of Powertools for Python reports partial failures',
  async (kind, failed) => {
    const args = [join(import.meta.dirname, 'sqs_handler.py'), kind];
    const { url } = await endpoint((response, { body }) =>
      response.end(execFileSync(python, args, { input: body })),
    );
    const sent = ['{"total":1}', '{}', '{"total":3}', '{"total":4}'].map((body, index) => ({
      body,
      key: `c${index % 2}`,
      headers: '{"region":"eu","count":2}',
    }));

    expect(await callerOf().call(callOf({ url, format: 'sqs' }, sent), NEVER)).toEqual({
      kind: 'done',
      failures: failed.map((offset) => ({ offset })),
    });
  },
);

test.for(['fifo', 'standard'])(
  'PU60: a projection behind the %s processor for Python is right',
  async (kind) => {
    const row = join(folder.path, 'row.json');
    writeFileSync(row, '{"sum":0,"applied":-1}');
    const args = [join(import.meta.dirname, 'sqs_projection.py'), kind, row];
    const handler = async (input: string) =>
      execFileSync(python, args, { input, encoding: 'utf8', stdio: 'pipe' });
    const { varve } = await projectionServer();

    await pushDeposits(varve, handler);

    expect(JSON.parse(readFileSync(row, 'utf8')).sum).toBe(123);
  },
);
