/** Ends a live read whose consumer was rewound (SPEC C9). */
import { isRewound } from '../../core/consumers/stored-offset.ts';
import type { ConsumerName } from '../../core/log/ids.ts';
import type { StreamState } from '../../core/log/stream-state.ts';
import type { Components } from '../components.ts';
import { consumerRewound, loadOffset } from './stored-offsets.ts';

/** Each check reads the store. An idle reader checks only with its heartbeat. */
const CHECK_INTERVAL_MS = 5_000;

interface LiveConsumer {
  readonly state: StreamState;
  readonly name: ConsumerName;
  readonly generation: number;
}

/** Wraps `send`, so that it rejects with `consumer_rewound` after a rewind. */
export function watchRewind<Event>(
  components: Components,
  { state, name, generation }: LiveConsumer,
  send: (event: Event) => Promise<void> | undefined,
): typeof send {
  const { clock } = components;
  let checkedMs = clock.elapsedMs();
  async function checkAndSend(event: Event): Promise<void> {
    checkedMs = clock.elapsedMs();
    const stored = await loadOffset(components, state, name);
    if (stored !== undefined && isRewound(stored, generation)) throw consumerRewound(name, stored);
    await send(event);
  }
  return (event) =>
    clock.elapsedMs() - checkedMs < CHECK_INTERVAL_MS ? send(event) : checkAndSend(event);
}
