/** Push delivery continues after a server is killed in the middle of calls. */
import { test } from 'vitest';
import { IS_FULL } from '../../support/full-run.ts';
import { expectPushUnderKills } from '../../support/push/push-under-kills.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

test('PU7: the messages of interrupted calls are delivered again', {
  timeout: 300_000,
}, async () => {
  using folder = temporaryFolder();
  await expectPushUnderKills({ data: folder.path }, IS_FULL ? 12 : 4);
});
