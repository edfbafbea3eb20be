/**
 * Clients that create and delete super stream `s`, whose partition names collide with the stage's streams (PROTOCOL
 * R19).
 */

import {
  type SuperStreamName,
  superStreamId,
} from '../../../lib/core/super-streams/super-stream.ts';
import { abandonCreation } from '../../../lib/stores/aws/super-streams/remove-super-stream.ts';
import type { Stage } from './stage.ts';

const NAME = 's' as SuperStreamName;
const PARTITIONS_END = 3;

type Call = Stage['call'];

export const createSuperStream = (stage: Stage) => createBy(stage, (work) => stage.call(work));
export const createSlowly = (stage: Stage) => createBy(stage, (work) => stage.callSlow(work));

/** Retries with a new id after a timeout, as the services do. */
async function createBy(stage: Stage, call: Call): Promise<void> {
  const { chance } = stage;
  const layout = { partitions: 1 + chance.below(PARTITIONS_END) };
  for (let tries = 0; tries < 2; tries++) {
    const id = superStreamId(chance.hex128());
    const heard = await call(({ superStreams, process }) => {
      const createdMs = process.clock.nowMs();
      return superStreams.create({
        name: NAME,
        superStreamId: id,
        layout,
        settings: {},
        createdMs,
      });
    });
    if (heard.kind === 'answer') return;
  }
}

export const deleteSuperStream = (stage: Stage) => deleteBy((work) => stage.call(work));
export const deleteSlowly = (stage: Stage) => deleteBy((work) => stage.callSlow(work));

async function deleteBy(call: Call): Promise<void> {
  await call(({ superStreams }) => superStreams.remove(NAME));
}

export async function lookAtSuperStream(stage: Stage): Promise<void> {
  await stage.call(({ superStreams }) => superStreams.load(NAME));
  await stage.call(({ log }) => log.tail(stage.stream()));
}

/** Without the grace period, which safety must not depend on. */
export async function abandonSuperStream(stage: Stage): Promise<void> {
  await stage.call(async ({ context }) => {
    const record = await context.superStreams.record(NAME);
    if (record?.state === 'creating') await abandonCreation(context, record.entry);
  });
}
