/** Names the messages that keep a stream's storage, whether or not it has reached a limit (SPEC T45). */
import type { StreamName } from '../../core/log/ids.ts';
import type { Excess } from '../../core/log/retention.ts';
import { effectiveSettings } from '../../core/log/settings.ts';
import type { Components } from '../components.ts';
import { loadStream } from '../streams/load-stream.ts';
import { assessRetention } from './assess-retention.ts';
import { explainHolds, type HoldingMessage } from './explain-holds.ts';

export interface RetentionDescription {
  readonly excess: Excess | undefined;
  /** The first unfinished message of a queue, or of the groups that are furthest behind. */
  readonly unfinished: readonly HoldingMessage[];
}

export async function describeRetention(
  components: Components,
  name: StreamName,
): Promise<RetentionDescription> {
  const { log, groups } = components;
  const state = await loadStream(components, name);
  const { streamId, first, next } = state;
  const [oldest] = await log.segments({ streamId, from: first, limit: 1 });
  const settings = effectiveSettings(state.settings);
  const { excess } = await assessRetention(components, { name, state, settings, oldest });
  const holders = (await groups.holders(streamId)).filter(({ committed }) => committed < next);
  return { excess, unfinished: await explainHolds(components, name, holders) };
}
