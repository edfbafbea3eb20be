/** Kills a server repeatedly while a group's members work. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { expectWorkUnderKills } from '../../support/groups/work-under-kills.ts';

test('S2 S3 S9 S13: each attempt is delivered once, in key order', async () => {
  const data = await mkdtemp(join(tmpdir(), 'varve-kill-'));
  onTestFinished(() => rm(data, { recursive: true, force: true }));
  const size = IS_FULL ? { messages: 2_000, kills: 12 } : { messages: 800, kills: 5 };
  await expectWorkUnderKills({ server: { data }, servers: 1, ...size });
});
