/** A group's unfinished messages, and the failure history of one. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Delivery, Group, GroupInfo } from '../../client/connect.ts';
import { type DescribedGroup, type HeldMessage, keyAt, streamOf } from '../../reports/held.ts';
import { loadEach } from '../../reports/loading.ts';
import { time } from '../shared/format.ts';
import { Form, Input } from '../shared/forms.tsx';
import { historyLink, KeyLink } from '../shared/key-link.tsx';
import { Await, Card, Table, Tabs } from '../shared/layout.tsx';
import { currentPath, currentQuery, href, navigate, withQuery } from '../shared/location.ts';
import { Failures, StoredMessage } from '../shared/message.tsx';
import { Pager, usePage } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { useMayRepair, useSelection } from '../shared/scope.ts';
import { client } from '../shared/session.ts';
import { DeadAction } from './dead-action.tsx';
import { ErrorTypes } from './error-types.tsx';
import { WaitingTypes } from './waiting.tsx';

const TITLES = {
  dead: 'Dead',
  ready: 'Retrying',
  inflight: 'In flight',
  deferred: 'Blocked',
};

export function idOf({ partition, offset }: Delivery | HeldMessage): string {
  return partition === undefined ? `${offset}` : `${partition}-${offset}`;
}

/** A call's code, such as `http_500`, is shown only if the target said nothing more. */
function summaryOf({ reason, error }: Delivery): string {
  return (
    [error?.type, error?.message ?? error?.response ?? reason].filter(Boolean).join(': ') || '–'
  );
}

/** Each key takes a request, so they are loaded only when the list changes. */
function useKeyLinks(
  described: DescribedGroup,
  deliveries: readonly Delivery[],
): (delivery: Delivery) => VNode {
  const load = async (one: Delivery) =>
    [idOf(one), await keyAt(client, streamOf(described, one), one.offset)] as const;
  const { data } = usePoll((signal) => loadEach(deliveries, signal, load), deliveries.map(idOf), 0);
  const keys = new Map(data);
  return (one) => <KeyLink value={keys.get(idOf(one))} />;
}

/** The first list that has messages. */
function initialStatus({ dead, ready }: GroupInfo): Delivery['status'] {
  if (dead > 0) return 'dead';
  return ready > 0 ? 'ready' : 'inflight';
}

function emptyText(status: Delivery['status'], { settings }: GroupInfo): string {
  return status === 'dead' && typeof settings['dead_letter_exchange'] === 'string'
    ? 'Dead messages leave this group. Those that a queue still holds are listed above.'
    : `No messages are ${TITLES[status].toLowerCase()}.`;
}

export function Deliveries(described: DescribedGroup): VNode {
  const { group, info } = described;
  const { status: requested = '', at } = currentQuery();
  const [initial] = useState(initialStatus(info));
  const status = Object.hasOwn(TITLES, requested) ? (requested as Delivery['status']) : initial;
  const selection = useSelection();
  const isOfKey = selection.key !== undefined;
  const page = usePage(
    (range) => group.deliveries({ ...range, ...selection, status }),
    idOf,
    isOfKey,
  );
  const showsKeys = status === 'dead' && !isOfKey;
  const keyLink = useKeyLinks(described, (showsKeys && page.data?.items) || []);
  const selected = page.data?.items.find((one) => idOf(one) === at);
  const link = (to: string) => withQuery({ status: to, after: '', at: '' });
  return (
    <>
      <Tabs
        label="Message state"
        current={link(status)}
        links={Object.fromEntries(Object.entries(TITLES).map(([to, title]) => [title, link(to)]))}
      />
      {status === 'dead' && Boolean(page.data?.items.length) && <DeadTypes {...described} />}
      {status === 'ready' && (info.ready > 0 || info.push?.failing_keys) && (
        <WaitingTypes source={group} />
      )}
      <div class="split">
        <Card
          title="Messages"
          tools={<KeyTools described={described} sample={page.data?.items[0]} />}
        >
          <Await value={page}>
            {({ items, next }) => (
              <>
                <Table
                  rows={items}
                  id={idOf}
                  selected={at}
                  empty={emptyText(status, info)}
                  columns={[
                    [
                      'Offset',
                      (one) => <a href={withQuery({ status, at: idOf(one) })}>{idOf(one)}</a>,
                      'number',
                    ],
                    ...(showsKeys ? [['Key', keyLink, 'nowrap'] as const] : []),
                    ['Attempt', ({ attempt }) => attempt, 'number'],
                    ['Error', summaryOf],
                    status === 'dead'
                      ? ['Last failure', ({ history }) => time(history.at(-1)?.at), 'number']
                      : ['Due', ({ due }) => time(due), 'number'],
                  ]}
                />
                <Pager next={next} />
              </>
            )}
          </Await>
        </Card>
        {selected && (
          <Failure
            key={at}
            group={group}
            delivery={selected}
            stream={streamOf(described, selected)}
          />
        )}
      </div>
    </>
  );
}

function DeadTypes({ group, info }: DescribedGroup): VNode {
  return (
    <ErrorTypes
      watched={info.dead}
      source={group}
      redrive={
        useMayRepair()
          ? (action) => <DeadAction group={group} verb="redrive" {...action} />
          : undefined
      }
    />
  );
}

/** Leads to a key's view, and from there to its history. In a super stream, a listed message tells the key's partition. */
function KeyTools({
  described,
  sample,
}: {
  described: DescribedGroup;
  sample: Delivery | undefined;
}): VNode | null {
  const { key: shown } = useSelection();
  if (shown !== undefined) {
    if (described.info.partitions && !sample) return null;
    const stream = sample ? streamOf(described, sample) : described.source;
    return <a href={historyLink(stream, shown)}>History in the stream</a>;
  }
  return (
    <Form style="row" submit={({ key }) => navigate(href(currentPath(), { key }))}>
      <Input label="Exact key" name="key" required />
      <button type="submit">Open</button>
    </Form>
  );
}

function Failure({
  group,
  delivery,
  stream,
}: {
  group: Group;
  delivery: Delivery;
  stream: string;
}): VNode {
  const { offset, history, status, partition } = delivery;
  const hasActions = status === 'dead' && partition === undefined;
  return (
    <Card
      isOpened
      title={`Message ${idOf(delivery)}`}
      tools={
        <>
          {hasActions && (
            <>
              <DeadAction
                group={group}
                verb="redrive"
                label="Redrive message"
                title={`Redrive message ${offset}?`}
                only={{ offsets: [offset] }}
              />
              <DeadAction
                group={group}
                verb="discard"
                label="Discard message"
                title={`Discard message ${offset}?`}
                only={{ offsets: [offset] }}
              />
            </>
          )}
          <a href={withQuery({ at: '' })}>Close</a>
        </>
      }
    >
      <Failures failures={history} />
      <StoredMessage stream={stream} offset={offset} />
    </Card>
  );
}
