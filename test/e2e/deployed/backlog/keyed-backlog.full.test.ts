import { onTestFinished, test } from 'vitest';
import { REGION } from '../../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../../scripts/local/emulator.ts';
import { handleFlightsBehindLimit } from '../../../support/groups/flights-behind-limit.ts';
import { deployOwnStage } from './own-stage.ts';

test('T8 S13 S25: key-ordered groups lose nothing of a backlog beyond the limit, which then goes', async () => {
  const emulator = await startEmulator({ auth: true });
  onTestFinished(() => emulator.stop());
  const stage = await deployOwnStage(emulator);
  const stopSchedules = stage.runSchedules();
  const signing = { region: REGION, credentials: stage.client };
  try {
    await handleFlightsBehindLimit({ url: stage.functionUrl, signing });
  } finally {
    await stopSchedules();
  }
}, 1_800_000);
