/** `varve upgrade` on a table of layout 4. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { LAYOUT_KEY, UPGRADE_WAIT_MS } from '../../../lib/stores/aws/shared/table-layout.ts';
import { createAwsStore, EMULATOR_ENVIRONMENT } from '../../support/aws/aws-store.ts';
import { runScript } from '../../support/run-script.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const environment = { ...EMULATOR_ENVIRONMENT, AWS_ENDPOINT_URL: process.env['AWS_ENDPOINT_URL'] };

test('U2: a slow clock of the caller does not shorten the wait', async () => {
  await using store = await createAwsStore();
  using folder = temporaryFolder();
  const values = { ':v': { N: '4' } };
  await store
    .connect()
    .table.update({ key: LAYOUT_KEY, update: 'SET #v = :v', values }, 'versioned');
  const CLOCK_SHIFT_FILE = join(folder.path, 'shift');
  writeFileSync(CLOCK_SHIFT_FILE, `${-UPGRADE_WAIT_MS}`);
  const args = `--import ./test/upgrade/shifted-clock.ts lib/cli/varve.ts upgrade --json --table ${store.table}`;
  const startMs = Date.now();

  const { output } = await runScript(args.split(' '), { ...environment, CLOCK_SHIFT_FILE }).result;

  // The Date header has whole seconds, and a server may cache it briefly.
  expect(JSON.parse(output).layout.writable_at).toBeGreaterThan(startMs + UPGRADE_WAIT_MS - 30_000);
});

test.each([
  [[], 2, '--table is required'],
  [['--table', 'missing'], 1, 'table missing in us-east-1: it does not exist'],
])('%j exits with %i and names the problem', async (args, code, problem) => {
  const { result } = runScript(['lib/cli/varve.ts', 'upgrade', ...args], environment);

  expect(await result).toEqual({ code, output: expect.stringContaining(problem) });
});
