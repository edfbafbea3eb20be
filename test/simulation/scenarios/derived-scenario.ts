/** Derived bundles (PROTOCOL R46) are written and lost while their stream is read, packed and trimmed. */
import { chunkPrefix, parseChunkObjectName } from '../../../lib/stores/format/object-key.ts';
import { publish } from '../oracle/check-outcomes.ts';
import { BODY_BYTES } from '../oracle/message-body.ts';
import { trim } from './change-streams.ts';
import { collect, onStream, packAndCollect, remove, seal } from './maintain.ts';
import { readPages } from './read-pages.ts';
import type { Scenario } from './scenario.ts';
import type { Stage } from './stage.ts';

const BURST = 6;

/** The publishes have one timestamp, so the stream is busy however slow the stores are. */
async function publishBurst(stage: Stage): Promise<void> {
  const request = { stream: stage.stream(), timeMs: stage.nowMs() };
  for (let writes = 0; writes < BURST; writes++) {
    const count = 1 + stage.chance.below(2);
    await stage.call(({ log }) => publish(stage.oracle, log, [{ ...request, count }]));
  }
}

async function loseBundle(stage: Stage): Promise<void> {
  await onStream(stage, async ({ context: { objects } }, { tail }) => {
    const { names } = await objects.list({ prefix: chunkPrefix(tail.streamId) });
    const bundles = names.filter((name) => parseChunkObjectName(name)?.bundled);
    await objects.deleteMany(bundles.filter(() => stage.chance.percent(30)));
  });
}

export const DERIVED_SCENARIO: Scenario = {
  name: 'deriving',
  streams: 1,
  services: 4,
  settings: ({ chance }) => ({ segment_max_bytes: (10 + chance.below(30)) * BODY_BYTES }),
  cast: [
    { work: publishBurst, clients: 3, rounds: 3 },
    { work: loseBundle, clients: 1, rounds: 6 },
    { work: readPages, clients: 3, rounds: 8 },
    { work: seal, clients: 1, rounds: 6 },
    { work: packAndCollect, clients: 1, rounds: 6 },
    { work: trim, clients: 1, rounds: 2 },
    { work: remove, clients: 1, rounds: 4 },
    { work: collect, clients: 1, rounds: 6 },
  ],
};
