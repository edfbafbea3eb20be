/** After a restore, each delayed message that was acknowledged arrives once, unless it was cancelled (PROTOCOL R36). */
import { releaseDue } from '../../../lib/services/delayed/release-due.ts';
import { createInstance } from '../delivery/delivery-stage.ts';
import { messageIds } from '../oracle/message-body.ts';
import { demand } from '../oracle/violation.ts';
import { restoreEach, withBackups } from './backups.ts';

const { signal } = new AbortController();
const TAKEOVER_MS = 1_500;

export function takeBackups(stage, seed) {
  return withBackups(stage, seed, ({ oracle: { held } }) => ({
    owed: held.all().filter((fate) => fate.isAcknowledged && !fate.mayBeCancelled),
    cancelled: held.all().filter((fate) => fate.isCancelled),
  }));
}

/** The repair cannot tell that the remains of a bulk were never acknowledged, or were delivered. */
export function checkRestores(stage) {
  return restoreEach(stage, checkRestored, (what) => what.includes('partly restored bulk'));
}

async function checkRestored(stage, process, { owed, cancelled, step }) {
  const instance = createInstance(process);
  await releaseDue(instance, signal);
  await process.clock.wait(TAKEOVER_MS, signal);
  await releaseDue(instance, signal);
  const arrived = await Array.fromAsync(arrivedMessages(stage, instance));
  const where = () => `restored to step ${step}`;
  demand(new Set(arrived).size === arrived.length, 'RELEASED_TWICE', where);
  demand(
    owed.every((fate) => arrived.includes(fate)),
    'HELD_LOST',
    where,
  );
  demand(!cancelled.some((fate) => arrived.includes(fate)), 'CANCELLED_BUT_RELEASED', where);
}

async function* arrivedMessages({ streams, oracle }, { log }) {
  for (const stream of streams) {
    const { streamId, next: end = 0 } = (await log.tail(stream)) ?? {};
    for (let from = 0; from < end;) {
      const ids = (await log.readChunks({ streamId, from, end, bytesMax: 1_000 })).flatMap(
        messageIds,
      );
      from += ids.length;
      yield* ids.map(({ call, append, index }) =>
        oracle.calls[call].appends[append].held.at(index),
      );
    }
  }
}
