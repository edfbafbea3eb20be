/** Vitest setup file. Skips the tests tagged `sampled` that belong to another turn. */
import { crc32 } from 'node:zlib';
import { beforeEach } from 'vitest';
import { isSkipped } from './turns.ts';

beforeEach(({ task, skip }) => {
  if (!task.tags?.includes('sampled')) return;
  const { id, tasks } = task.suite ?? task.file;
  // The offset keeps the first tests of all suites from sharing a turn.
  if (isSkipped(crc32(id) + tasks.indexOf(task))) skip('runs in another turn');
});
