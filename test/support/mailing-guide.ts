/** Runs the commands of the guide to delays, for a mailing beside older reminders. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { connect } from '../../lib/client/connect.ts';
import { guideBlock } from './guide-block.ts';
import { temporaryFolder } from './temporary-folder.ts';

const ROWS = 250;
const DAY_MS = 86_400_000;
const NPX = 'set -e; npx() { shift; "$NODE" "$COMMAND" "$@"; }';

const keysOf = (prefix) => Array.from({ length: ROWS }, (_, row) => `${prefix}-${row}`);

function csvOf(prefix, timeOf) {
  const rows = keysOf(prefix).map((key, row) => `${key},${row}@example.com,${timeOf(row)}`);
  return ['key,email,send_at', ...rows, ''].join('\r\n');
}

/** `leadMs` should outlast the commands. A slower run passes too, because its due rows are delivered at once. */
export async function followMailingGuide(url: string, leadMs: number): Promise<void> {
  using folder = temporaryFolder();
  const client = connect({ url });
  const mail = client.queue('mailings');
  await mail.declare({ idempotencyWindow: '30D' });
  const { held } = await mail.publish([
    { json: { key: 'older' }, delay: leadMs },
    { json: { key: 'next week' }, delay: '7D' },
  ]);
  const [{ due }, nextWeek] = held;
  const day = new Date(due + 2 * DAY_MS).toISOString().slice(0, 10);
  writeFileSync(
    join(folder.path, 'mailing.csv'),
    csvOf('spring', (row) => `${day} 09:${10 + (row >> 3)}`),
  );
  writeFileSync(
    join(folder.path, 'corrected.csv'),
    csvOf('spring-v2', (row) => new Date(due + 1 + row).toISOString()),
  );
  // The guide takes its times in whole seconds.
  await setTimeout(1_000);

  const blocks = ['schedule', 'show', 'cancel', 'correct'].map((title) =>
    guideBlock('docs/delays.md', title),
  );
  const { stdout } = await promisify(execFile)('bash', ['-c', [NPX, ...blocks].join('\n')], {
    cwd: folder.path,
    env: {
      ...process.env,
      VARVE_URL: url,
      NODE: process.execPath,
      COMMAND: resolve('lib/cli/varve.ts'),
    },
  });

  expect(stdout).toMatch(/^delayed +25[12], next due /m);
  expect(stdout).toContain(`count  ${ROWS}\n${ROWS} cancelled, 0 already being delivered\n`);
  await expect
    .poll(() => Array.fromAsync(client.delayed.list({ queue: 'mailings' })), {
      timeout: leadMs + 90_000,
      interval: 500,
    })
    .toMatchObject([{ id: nextWeek.id }]);
  const arrived = [];
  await mail.work((message) => void arrived.push(message.json().key), { stopWhenIdle: true });
  expect(arrived.sort()).toEqual(['older', ...keysOf('spring-v2')].sort());
}
