/** Reads and routes the messages for one plan of an outbox (PROTOCOL R24). */

import type { Copy } from '../../core/dead-letters/outbox.ts';
import { type PlannedMessage, planRelease } from '../../core/delayed/release-plan.ts';
import type { StreamDestination } from '../../core/exchanges/route.ts';
import {
  belowOffset,
  endOfRuns,
  type OffsetRuns,
  runsOf,
  without,
} from '../../core/groups/offset-runs.ts';
import { REQUEST_BYTES_MAX } from '../../core/log/limits.ts';
import { recordBytes, type WireRecord } from '../../wire/record.ts';
import type { Components } from '../components.ts';
import type { LoadedGroup } from '../groups/load-group.ts';
import { readStored, stepTimer } from '../queues/queued-messages.ts';

export interface PlannedCopies<Why> {
  /** The leading messages that fit in one plan. */
  readonly covered: OffsetRuns;
  /** Covered messages that are no longer stored. */
  readonly unread: OffsetRuns;
  readonly copies: readonly Copy[];
  /** Why a covered message has no destination, by offset. */
  readonly unrouted: ReadonlyMap<number, Why>;
}

interface Candidates<Why> {
  readonly runs: OffsetRuns;
  route(record: WireRecord): Promise<readonly StreamDestination[] | Why>;
}

export async function planCopies<Why extends string>(
  components: Components,
  source: LoadedGroup,
  { runs, route }: Candidates<Why>,
): Promise<PlannedCopies<Why>> {
  const routed: (PlannedMessage & { readonly offset: number; readonly why?: Why })[] = [];
  let [total, end] = [0, endOfRuns(runs)];
  const isOver = stepTimer(components);
  for await (const messages of readStored(components.log, source, runs)) {
    if ((total >= REQUEST_BYTES_MAX || isOver(routed.length)) && messages[0]) {
      end = messages[0].offset;
      break;
    }
    for (const { offset, record } of messages) {
      const found = await route(record);
      const [destinations, bytes] = [typeof found === 'string' ? [] : found, recordBytes(record)];
      routed.push({
        offset,
        bytes,
        routing: { kind: 'to', destinations, isDirect: false },
        ...(typeof found === 'string' && { why: found }),
      });
      total += bytes;
    }
  }
  const { count, sendings } =
    routed.length === 0 ? { count: 0, sendings: [] } : planRelease(routed);
  const covered = belowOffset(runs, routed[count]?.offset ?? end);
  return {
    covered,
    unread: without(covered, runsOf(routed.map(({ offset }) => offset))),
    copies: sendings.map(({ destination: { name, id }, indexes }) => ({
      name,
      id,
      runs: runsOf(indexes.flatMap((index) => routed[index]?.offset ?? [])),
    })),
    unrouted: new Map(
      routed.slice(0, count).flatMap(({ offset, why }) => (why ? [[offset, why] as const] : [])),
    ),
  };
}
