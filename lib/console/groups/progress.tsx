/** The top of a group's page: its state, position, rate and time left, and the message that holds it. */
import type { VNode } from 'preact';
import { isHeld, severity } from '../../reports/diagnosis.ts';
import { type DescribedGroup, firstHeld, heldText } from '../../reports/held.ts';
import { count, duration } from '../../reports/units.ts';
import type { Parent } from '../editing/resources.tsx';
import { Advice, Findings } from '../health/findings.tsx';
import { record, type Sample } from '../health/history.ts';
import { NoticeText } from '../shared/key-link.tsx';
import { Card, Fields, Problem } from '../shared/layout.tsx';
import { withQuery } from '../shared/location.ts';
import { cached, usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { finishedBy, type GroupStatus, seriesOf, withVerdict } from '../streams/stream-status.ts';
import { idOf } from './deliveries.tsx';
import { type Pace, paceOf } from './pace.ts';

interface GroupProgress extends GroupStatus {
  /** The offsets that the group is done with, and the stream's next one. Both are sums over partitions. */
  readonly position: number;
  readonly end: number;
  readonly samples: readonly Sample[];
}

/** Records a sample. */
export async function observeProgress(described: DescribedGroup): Promise<GroupProgress> {
  const { source, info } = described;
  const committed = (info.partitions ?? [info]).reduce((sum, one) => sum + (one.committed ?? 0), 0);
  const end = committed + info.lag.messages;
  // Messages that wait for their key's turn hold back only the committed offset.
  const passed = Math.min(finishedBy(info), committed);
  const position = Math.max(passed - (isHeld(info) ? info.dead : 0), 0);
  const counts = { published: end, finished: position, size: null, lag: end - position };
  return {
    ...(await withVerdict(described)),
    position,
    end,
    samples: record(seriesOf(source, info), counts),
  };
}

function stateText(
  { verdict: { state, findings }, position, end }: GroupProgress,
  leftMs: number | undefined,
): string {
  if (severity(findings) === 2 || state === 'failing') return state;
  if (position >= end) return 'up to date';
  return leftMs === undefined ? 'behind' : 'catching up';
}

/** Under stream order, each dead message stops a whole stream or partition. */
function currentPace(info: GroupProgress): Pace {
  const isStopped =
    isHeld(info) &&
    info.settings['ordering'] === 'stream' &&
    info.dead >= (info.partitions?.length ?? 1);
  return isStopped ? { rate: 0 } : paceOf(info.samples);
}

/** The first retained offset, summed over partitions. */
async function loadFirst([kind, source]: Parent): Promise<number> {
  if (kind !== 'super-streams') return (await client.stream(source).describe()).first;
  const { partitions } = await client.superStream(source).describe();
  return partitions.reduce((sum, { first }) => sum + first, 0);
}

function Bar({ parent, info }: { parent: Parent; info: GroupProgress }): VNode | null {
  const { data: first } = usePoll(() => cached(`first ${parent}`, () => loadFirst(parent)));
  if (first === undefined) return null;
  return <progress aria-label="Position" value={info.position - first} max={info.end - first} />;
}

export function Progress(
  described: DescribedGroup & { readonly parent: Parent; readonly info: GroupProgress },
): VNode {
  const { parent, info } = described;
  const {
    verdict: { findings },
    position,
    end,
  } = info;
  const { rate, leftMs } = currentPace(info);
  const hasEstimate = leftMs && severity(findings) < 2 && info.push?.state !== 'paused';
  return (
    <Card title="Progress" tools={<Findings findings={findings} />}>
      {isHeld(info) && <Held {...described} />}
      <Advice findings={findings} />
      <Fields
        style="stats"
        values={{
          State: stateText(info, hasEstimate ? leftMs : undefined),
          Position: `${count(position)} of ${count(end)}`,
          'Per second': count(rate),
          'Time left': hasEstimate ? duration(leftMs) : '–',
        }}
      />
      {position < end && <Bar parent={parent} info={info} />}
    </Card>
  );
}

function Held(described: DescribedGroup): VNode {
  const { data: message, error } = usePoll(() => firstHeld(client, described));
  if (message === undefined) return <Problem error={error} />;
  return (
    <div class="notice bad">
      <p>
        <NoticeText text={heldText(message)} keys={[message.key]} />
      </p>
      <p>
        Fix the handler and redrive{' '}
        <a href={withQuery({ status: 'dead', after: '', at: idOf(message) })}>this message</a>, or
        discard it.
      </p>
    </div>
  );
}
