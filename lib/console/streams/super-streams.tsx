/** Super streams, their partitions and their groups. */
import type { VNode } from 'preact';
import { loadEach, optional } from '../../health/loading.ts';
import { count } from '../../health/units.ts';
import { GroupTable } from '../groups/group.tsx';
import { time } from '../shared/format.ts';
import { Await, Card, Heading, Table } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { loadPage, Pager, Search, usePage } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';

export function SuperStreams(): VNode {
  const page = usePage(client.superStreams);
  return (
    <>
      <Heading title="Super streams">
        <Search />
      </Heading>
      <Await value={page}>
        {({ items, next }) => (
          <div class="card">
            <Table
              rows={items}
              id={({ name }) => name}
              empty="No super streams found. A super stream spreads messages over partitions by key."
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

export function SuperStreamView({ name: superStream }: { name: string }): VNode {
  const loaded = usePoll(
    async (signal) => {
      const source = client.superStream(superStream);
      const { partitions } = await source.describe();
      const { items, next } = await loadPage((options) => source.groups(options));
      const groups = await loadEach(items, signal, ({ name }) =>
        optional(client.group({ superStream, name }).info()),
      );
      return { partitions, groups, next };
    },
    [location.hash],
  );
  return (
    <>
      <Heading kind="Super stream" title={superStream} />
      <Await value={loaded}>
        {({ partitions, groups, next }) => (
          <>
            <GroupTable parent={['super-streams', superStream]} groups={groups} />
            <Pager next={next} />
            <Card title="Partitions">
              <Table
                rows={partitions}
                id={({ partition }) => partition}
                columns={[
                  ['Stream', ({ stream }) => <a href={href(['streams', stream])}>{stream}</a>],
                  ['Messages', (one) => count(one.next - one.first), 'number'],
                  ['Next offset', (one) => count(one.next), 'number'],
                ]}
              />
            </Card>
          </>
        )}
      </Await>
    </>
  );
}
