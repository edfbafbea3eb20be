/** One stream, with tabs for its messages, readers, storage and settings. */

import type { VNode } from 'preact';
import { bytes, count, plural } from '../../reports/units.ts';
import { Edit } from '../editing/resources.tsx';
import { GroupTable, StoppedGroups } from '../groups/group.tsx';
import { Advice } from '../health/findings.tsx';
import { Plots } from '../health/plots.tsx';
import { DelayedSummary } from '../shared/delayed-look.tsx';
import { PublishTo, Removal } from '../shared/destination-actions.tsx';
import { time } from '../shared/format.ts';
import { Await, Badge, Card, Fields, Heading, Table, Tabs } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { usePoll } from '../shared/polling.ts';
import { EffectiveSettings } from '../shared/settings.tsx';
import { Messages } from './messages.tsx';
import { SeekConsumer } from './seek-consumer.tsx';
import { Segments } from './segments.tsx';
import { loadPast, loadStream, READERS_MAX, type StreamStatus, withPast } from './stream-status.ts';

export function StreamView({
  name,
  tab = 'messages',
}: {
  name: string;
  tab: string | undefined;
}): VNode {
  const loaded = usePoll((signal) => loadStream(name, signal));
  const link = (to: string) => href(['streams', name, to]);
  return (
    <>
      <Heading kind="Stream" title={name}>
        {loaded.data && <PublishTo kind="stream" name={name} />}
      </Heading>
      <Await value={loaded}>
        {(status) => {
          const { info, samples } = status;
          const restore = info.restores?.at(-1);
          return (
            <>
              <Advice findings={status.findings} />
              {tab !== 'readers' && (
                <StoppedGroups parent={['streams', name]} groups={status.groups} />
              )}
              <Fields
                style="stats"
                values={{
                  Messages: count(info.messages),
                  Size: bytes(info.bytes),
                  'Per second': count(samples.at(-1)?.rate),
                  'First offset': count(info.first),
                  'Next offset': count(info.next),
                  ...(restore && {
                    Restored: time(restore.at),
                    'Restored to offset': count(restore.next),
                  }),
                }}
              />
              <DelayedSummary kind="stream" name={name} />
              <Tabs
                label="Stream"
                current={link(tab)}
                links={{
                  Messages: link('messages'),
                  Readers: link('readers'),
                  Storage: link('storage'),
                  Settings: link('settings'),
                }}
              />
              {tab === 'messages' && <Messages key={info.stream_id} info={info} />}
              {tab === 'readers' && <Readers {...status} />}
              {tab === 'storage' && <Segments {...status} />}
              {tab === 'settings' && (
                <>
                  <EffectiveSettings settings={info.effective_settings}>
                    <Edit kind="stream" name={name} settings={info.settings} />
                  </EffectiveSettings>
                  <Removal kind="stream" name={name} />
                </>
              )}
            </>
          );
        }}
      </Await>
    </>
  );
}

function Readers({ info, groups, consumers, samples }: StreamStatus): VNode {
  const { data: past = [] } = usePoll((signal) => loadPast(info, signal), [info.stream_id], 0);
  return (
    <>
      <Plots kind="streams" samples={withPast(past, samples)} />
      <GroupTable parent={['streams', info.name]} groups={groups} />
      <Card title="Consumers">
        <Table
          rows={consumers}
          id={({ name }) => name}
          empty="No consumer has stored an offset."
          columns={[
            [
              'Name',
              ({ name, next }) => (
                <>
                  {name}{' '}
                  {next < info.first && (
                    <Badge tone="warn">missed {plural(info.first - next, 'removed message')}</Badge>
                  )}
                </>
              ),
            ],
            [
              'Next offset',
              ({ next }) => <a href={href(['streams', info.name], { from: next })}>{next}</a>,
              'number',
            ],
            ['Lag', ({ lag }) => count(lag.messages), 'number'],
            ['Updated', ({ updated_at }) => time(updated_at), 'number'],
            [
              'Action',
              ({ name, next }) => <SeekConsumer stream={info.name} name={name} next={next} />,
              'number',
            ],
          ]}
        />
      </Card>
      {Math.max(groups.length, consumers.length) === READERS_MAX && (
        <p class="muted">Each list shows its first {READERS_MAX} entries.</p>
      )}
    </>
  );
}
