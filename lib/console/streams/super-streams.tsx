/** Super streams, their partitions and their groups. */

import type { VNode } from 'preact';
import type { SuperStream } from '../../client/connect.ts';
import { bytes, count } from '../../reports/units.ts';
import { Delete } from '../editing/editor.tsx';
import { Create, Edit } from '../editing/resources.tsx';
import { GroupTable, StoppedGroups } from '../groups/group.tsx';
import { NoneFound, PageLink } from '../shared/access.tsx';
import { parseFilter, time } from '../shared/format.ts';
import { Await, Card, Fields, Heading, Table, Tabs } from '../shared/layout.tsx';
import { currentQuery, href, navigate, withQuery } from '../shared/location.ts';
import { Pager, Search, usePage } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { Publish } from '../shared/publish.tsx';
import { client, permits } from '../shared/session.ts';
import { EffectiveSettings } from '../shared/settings.tsx';
import { Messages } from './messages.tsx';
import { loadSuperStream, READERS_MAX } from './stream-status.ts';

type SuperStreamInfo = Awaited<ReturnType<SuperStream['describe']>>;

export function SuperStreams(): VNode {
  const page = usePage(client.superStreams);
  return (
    <>
      <Heading title="Super streams">
        <Search />
        <Create kind="super stream" />
      </Heading>
      <Await value={page}>
        {({ items, next }) => (
          <div class="card">
            <Table
              rows={items}
              id={({ name }) => name}
              empty={
                <NoneFound what="super streams">
                  A super stream spreads messages over partitions by key.
                </NoneFound>
              }
              columns={[
                ['Name', ({ name }) => <a href={href(['super-streams', name])}>{name}</a>],
                ['Partitions', ({ partition_count }) => partition_count, 'number'],
                ['Created', ({ created_at }) => time(created_at), 'number'],
              ]}
            />
            <Pager next={next} />
          </div>
        )}
      </Await>
    </>
  );
}

export function SuperStreamView({
  name,
  tab = 'status',
}: {
  name: string;
  tab: string | undefined;
}): VNode {
  const loaded = usePoll((signal) => loadSuperStream(name, signal));
  const parent = ['super-streams', name] as const;
  const link = (to: string) => href([...parent, to]);
  return (
    <>
      <Heading kind="Super stream" title={name}>
        {loaded.data && (
          <Publish
            isAllowed={permits.may('write', name)}
            send={async (message) => {
              const [{ stream, outcome } = {}] = await client.superStream(name).publish(message);
              if (outcome === 'duplicate') return 'Skipped as a duplicate.';
              return `${outcome === 'held' ? 'Delayed for' : 'Stored in'} ${stream}.`;
            }}
          />
        )}
      </Heading>
      <Await value={loaded}>
        {({ info, groups, sizes, samples }) => (
          <>
            {tab !== 'status' && <StoppedGroups parent={parent} groups={groups} />}
            <Fields
              style="stats"
              values={{
                Messages: count(
                  info.partitions.reduce((sum, one) => sum + one.next - one.first, 0),
                ),
                Partitions: count(info.partition_count),
                Size: bytes(samples.at(-1)?.size),
                'Per second': count(samples.at(-1)?.rate),
              }}
            />
            <Tabs
              label="Super stream"
              current={link(tab)}
              links={{
                Status: link('status'),
                Messages: link('messages'),
                Settings: link('settings'),
              }}
            />
            {tab === 'status' && (
              <>
                <GroupTable parent={parent} groups={groups} />
                {groups.length === READERS_MAX && (
                  <p class="muted">These are the first {READERS_MAX} groups.</p>
                )}
                <Partitions info={info} sizes={sizes} />
              </>
            )}
            {tab === 'messages' && <PartitionMessages info={info} />}
            {tab === 'settings' && (
              <EffectiveSettings settings={info.effective_settings}>
                <Edit kind="super stream" name={name} settings={info.settings} />
                <Delete
                  name={name}
                  resource={client.superStream(name)}
                  of={{ superStream: name }}
                  isAllowed={permits.may('configure', name)}
                  next={href(['super-streams'])}
                >
                  This permanently deletes all partitions, their messages and their groups.
                </Delete>
              </EffectiveSettings>
            )}
          </>
        )}
      </Await>
    </>
  );
}

function Partitions({
  info,
  sizes,
}: {
  info: SuperStreamInfo;
  sizes: ReadonlyMap<string, number>;
}): VNode {
  return (
    <Card title="Partitions">
      <Table
        rows={info.partitions}
        id={({ partition }) => partition}
        columns={[
          ['Stream', ({ stream }) => <PageLink path={['streams', stream]} />],
          ['Messages', (one) => count(one.next - one.first), 'number'],
          ['Size', ({ stream }) => bytes(sizes.get(stream)), 'number'],
          ['Next offset', (one) => count(one.next), 'number'],
        ]}
      />
    </Card>
  );
}

/** Partitions have no common order, so this shows one at a time. */
function PartitionMessages({
  info: { name: superStream, partitions },
}: {
  info: SuperStreamInfo;
}): VNode {
  const names = partitions.map(({ stream }) => stream);
  const { partition, filter = '' } = currentQuery();
  const { data: ofKey } = usePoll(
    async () => {
      const { key } = parseFilter(filter);
      return key === undefined
        ? undefined
        : (await client.superStream(superStream).partitionOf(key)).stream;
    },
    [filter],
    0,
  );
  const chosen = partition ?? ofKey ?? names[0] ?? '';
  const loaded = usePoll(() => client.stream(chosen).describe(), [chosen]);
  return (
    <>
      <label>
        Partition to show and search
        <select
          value={chosen}
          onChange={({ currentTarget }) =>
            navigate(withQuery({ partition: currentTarget.value, at: '' }))
          }
        >
          {names.map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      </label>
      {ofKey && (
        <p>
          This key’s partition is <a href={withQuery({ partition: ofKey, at: '' })}>{ofKey}</a>.
        </p>
      )}
      <Await value={loaded}>{(info) => <Messages key={info.stream_id} info={info} />}</Await>
    </>
  );
}
