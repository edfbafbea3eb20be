/** Super streams, their partitions and their groups. */

import type { VNode } from 'preact';
import { count } from '../../health/units.ts';
import { Delete } from '../editing/editor.tsx';
import { Create } from '../editing/resources.tsx';
import { GroupTable } from '../groups/group.tsx';
import { time } from '../shared/format.ts';
import { Await, Card, Heading, Table } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { Pager, Search, usePage } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { loadSuperStream, READERS_MAX } from './stream-status.ts';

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
  const loaded = usePoll((signal) => loadSuperStream(superStream, signal));
  return (
    <>
      <Heading kind="Super stream" title={superStream}>
        {loaded.data && (
          <Delete
            name={superStream}
            resource={client.superStream(superStream)}
            next={href(['super-streams'])}
          >
            This permanently deletes all partitions, their messages and their groups.
          </Delete>
        )}
      </Heading>
      <Await value={loaded}>
        {({ info: { partitions }, groups }) => (
          <>
            <GroupTable parent={['super-streams', superStream]} groups={groups} />
            {groups.length === READERS_MAX && (
              <p class="muted">These are the first {READERS_MAX} groups.</p>
            )}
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
