/** Segments and reader positions on one offset axis, with the reason that retention keeps the oldest. */
import type { VNode } from 'preact';
import type { SegmentInfo } from '../../client/connect.ts';
import { bytes, count, plural } from '../../reports/units.ts';
import { time } from '../shared/format.ts';
import { Await, Badge, Card, Table } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import type { StreamStatus } from './stream-status.ts';

const SEGMENTS_MAX = 500;

export function Segments(status: StreamStatus): VNode {
  const { info } = status;
  const loaded = usePoll(
    async () => {
      const segments: SegmentInfo[] = [];
      for await (const segment of client.stream(info.name).segments())
        if (segments.push(segment) === SEGMENTS_MAX) break;
      return segments;
    },
    [],
    2,
  );
  return (
    <Await value={loaded}>
      {(segments) => (
        <>
          <Card title="Retention">
            <p class={`notice ${info.retention.kept === 'held' ? 'warn' : 'plain'}`}>
              Status: {info.retention.why}.
            </p>
            {info.deletion && (
              <p class={`notice ${info.deletion.at === null ? 'warn' : 'plain'}`}>
                Deletion: {info.deletion.why}.
              </p>
            )}
            {info.messages > 0 && <Scale {...status} segments={segments} />}
          </Card>
          <Card
            title="Segments"
            tools={
              info.segments > SEGMENTS_MAX &&
              `The oldest ${SEGMENTS_MAX} of ${count(info.segments)}`
            }
          >
            <Table
              rows={segments}
              id={({ first }) => first}
              empty="The stream has no segments."
              columns={[
                [
                  'First offset',
                  ({ first }) => (
                    <a href={href(['streams', info.name], { from: first })}>{first}</a>
                  ),
                ],
                [
                  'State',
                  ({ state }) => (
                    <Badge tone={state === 'active' ? 'good' : 'plain'}>{state}</Badge>
                  ),
                ],
                ['Messages', ({ messages }) => count(messages), 'number'],
                ['Size', (segment) => bytes(segment.bytes), 'number'],
                ['Last message', ({ last_timestamp }) => time(last_timestamp), 'number'],
              ]}
            />
          </Card>
        </>
      )}
    </Await>
  );
}

function Scale({
  info,
  groups,
  consumers,
  segments,
}: StreamStatus & { segments: readonly SegmentInfo[] }): VNode {
  const percent = (offset: number) =>
    100 * Math.min(Math.max((offset - info.first) / (info.next - info.first), 0), 1);
  const readers = [
    ...groups.map(({ name, committed = 0 }) => ({
      label: `Group ${name}`,
      offset: committed,
      heldAt: info.held_by.find(({ group }) => group === name)?.committed,
    })),
    ...consumers.map(({ name, next }) => ({
      label: `Consumer ${name}`,
      offset: next,
      heldAt: undefined,
    })),
  ].sort((a, b) => a.offset - b.offset);
  return (
    <>
      <div class="axis">
        <span>Offset {count(info.first)}</span>
        <span>Segments, oldest first</span>
        <span>{count(info.next)}</span>
      </div>
      <div
        class="segments"
        role="img"
        aria-label={`${plural(segments.length, 'segment')}, to scale by message count`}
      >
        {segments.map(({ first, end, state, bytes: size }) => (
          <div
            key={first}
            class={state}
            title={`${first} to ${end - 1}, ${bytes(size)}, ${state}`}
            style={{ width: `${percent(state === 'active' ? info.next : end) - percent(first)}%` }}
          />
        ))}
      </div>
      {readers.map(({ label, offset, heldAt }) => (
        <div key={label}>
          <div class="track">
            <div style={{ width: `${percent(offset)}%` }} />
          </div>
          {label} <span class="muted">at {count(offset)}</span>{' '}
          {heldAt !== undefined && <Badge tone="warn">holds retention at {count(heldAt)}</Badge>}
        </div>
      ))}
    </>
  );
}
