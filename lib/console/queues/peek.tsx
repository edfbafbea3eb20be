/** The waiting messages of a queue, by page or by text. */

import type { VNode } from 'preact';
import { useRef } from 'preact/hooks';
import type { DeliveredMessage, QueueInfo } from '../../client/connect.ts';
import { planWaiting } from '../../reports/plans.ts';
import { count, plural } from '../../reports/units.ts';
import { ErrorTypes } from '../groups/error-types.tsx';
import { Action } from '../shared/action.tsx';
import { counted } from '../shared/counted.tsx';
import { Form, Input, type Values } from '../shared/forms.tsx';
import { Await, Card } from '../shared/layout.tsx';
import { currentQuery, href, navigate, withQuery } from '../shared/location.ts';
import { contains, MessageContent } from '../shared/message.tsx';
import { PAGE_SIZE, Pager } from '../shared/paging.tsx';
import { type Loaded, useFollow } from '../shared/polling.ts';
import { useSelection } from '../shared/scope.ts';
import { client, permits } from '../shared/session.ts';
import { MessageTable } from '../streams/messages.tsx';
import { lastDeaths, mayReturn, RedriveLetters } from './redrive.tsx';

/** The API's limit. */
const PEEK_MAX = 1_000;

interface Peeked {
  readonly seen: number;
  readonly next: number;
  /** Up to the end of the current page, or all that a search finds. */
  readonly found: readonly DeliveredMessage[];
}

function pageStart(): number {
  return Math.max(Math.trunc(Number(currentQuery()['after'])) || 0, 0);
}

/** A search reads too much to repeat it for every message, and each peek postpones the queue's expiry (SPEC Q7). */
function useWatched(info: QueueInfo | undefined): unknown {
  const { text, key, at } = currentQuery();
  const { ready = 0, retrying = 0, published, effective_settings: settings } = info ?? {};
  const isSparing = text || key || (settings?.['expires']?.value ?? null) !== null;
  const watched = useRef<unknown>(undefined);
  // An opened message stays although a worker takes it, but not once its offset is that of a new queue.
  if (!at || watched.current === undefined)
    watched.current = isSparing ? [retrying, ready > 0] : [retrying, ready, published];
  return [watched.current, info?.queue_id];
}

export function usePeek(name: string, info: QueueInfo | undefined): Loaded<Peeked> {
  const { text = '', from = '' } = currentQuery();
  const selection = useSelection();
  const max = text ? PEEK_MAX : Math.min(pageStart() + PAGE_SIZE + 1, PEEK_MAX);
  return useFollow(
    async (signal) => {
      const all = await client.queue(name).get({
        ...selection,
        max,
        signal,
        mode: 'peek',
        // Only the order of offsets includes the retries that are not due.
        ...((from || text) && { fromOffset: Number(from) }),
      });
      return {
        seen: all.length,
        next: (all.at(-1)?.offset ?? 0) + 1,
        found: text ? all.filter((one) => contains(one, text)) : all,
      };
    },
    [max, text, from],
    useWatched(info),
  );
}

/** Covers the queue's waiting, delayed and dead messages. */
export function QueueSearch({ name }: { name: string }): VNode {
  const { text = '', from = '' } = currentQuery();
  const search = ({ key, ...values }: Values): void =>
    navigate(key ? href(['queues', name], { key }) : href(['queues', name, 'messages'], values));
  return (
    <Form style="row" submit={search}>
      <Input label="Text in key, headers or body" name="text" initial={text} />
      <Input label="Exact key" name="key" />
      <Input label="From offset" name="from" initial={from} placeholder="Delivery order" />
      <button type="submit">Search</button>
    </Form>
  );
}

export function Peek({ info }: { info: QueueInfo }): VNode {
  return <PeekedMessages info={info} loaded={usePeek(info.name, info)} />;
}

function emptyText({ retrying, unacknowledged }: QueueInfo): string {
  const { text, key, from } = currentQuery();
  const leased =
    unacknowledged > 0 ? ` The ${count(unacknowledged)} in flight are not listed.` : '';
  if (text) return `No waiting messages contain this text.${leased}`;
  return `No messages are ${retrying > 0 && !key && !from ? 'due' : 'waiting'}.${leased}`;
}

export function PeekedMessages({
  info,
  loaded,
}: {
  info: QueueInfo;
  loaded: Loaded<Peeked>;
}): VNode {
  const { name } = info;
  const { at } = currentQuery();
  const start = pageStart();
  const end = start + PAGE_SIZE;
  const found = loaded.data?.found ?? [];
  const mayRedrive = mayReturn(found) && permits.may('read', name);
  const selected = found.find(({ offset }) => String(offset) === at);
  return (
    <>
      {lastDeaths(found).length > 0 && (
        <ErrorTypes
          watched={[info.published, info.depth]}
          source={client.queue(name)}
          redrive={
            mayRedrive
              ? (action) => <RedriveLetters name={name} hasDestination {...action} />
              : undefined
          }
        />
      )}
      <div class="split">
        <Card
          title="Next messages"
          tools={<span class="muted">A snapshot. They stay in the queue.</span>}
        >
          <Await value={loaded}>
            {(peeked) => (
              <>
                <MessageTable messages={found.slice(start, end)} empty={emptyText(info)} />
                {found.length <= end && <Rest info={info} peeked={peeked} />}
                <Pager next={found.length > end ? `${end}` : undefined} />
              </>
            )}
          </Await>
        </Card>
        {selected && (
          <Card
            isOpened
            title={`Message ${selected.offset}`}
            tools={
              <>
                <MessageActions key={at} name={name} message={selected} />
                <a href={withQuery({ at: '' })}>Close</a>
              </>
            }
          >
            <MessageContent message={selected} />
          </Card>
        )}
      </div>
    </>
  );
}

/** The link to the messages that a peek did not reach. */
function Rest({
  info: { ready, retrying, type },
  peeked: { seen, next },
}: {
  info: QueueInfo;
  peeked: Peeked;
}): VNode | null {
  const { from = '', text } = currentQuery();
  const isOfKey = useSelection().key !== undefined;
  const hasMore = isOfKey ? seen === PEEK_MAX : (seen > 0 || !from) && seen < ready;
  if (!hasMore) return null;
  const isInOrder = isOfKey || text || (type !== 'priority' && retrying === 0);
  return (
    <p class="muted">
      This covers {from ? '' : 'the first '}
      {count(seen)}
      {!isOfKey && ` of ${count(ready)}`} messages.{' '}
      <a href={withQuery({ from: `${isInOrder || from ? next : 0}`, after: '', at: '' })}>
        Continue by offset
      </a>
    </p>
  );
}

/** `number` is the offset that the page shows. */
export function MessageActions({
  name,
  message,
  number = message.offset,
}: {
  name: string;
  message: DeliveredMessage;
  number?: number;
}): VNode {
  const queue = client.queue(name);
  const selection = { offsets: [message.offset] };
  return (
    <>
      <RedriveLetters
        name={name}
        label="Redrive message"
        title={`Redrive message ${number}?`}
        hasDestination={mayReturn([message])}
        only={selection}
      >
        <p>It returns to the queue or group that it died in.</p>
      </RedriveLetters>
      <Action
        label="Discard message"
        title={`Discard message ${number}?`}
        isAllowed={permits.may('read', name)}
        tone="danger"
        preview={async (_, signal) =>
          counted(await planWaiting(queue, selection, { signal }), {
            verb: 'discard',
            noun: 'message',
            selection,
            run: async (options) =>
              `Discarded ${plural(await queue.discard({ ...selection, ...options }), 'message')}.`,
          })
        }
      >
        <p>It is deleted without being dead-lettered.</p>
      </Action>
    </>
  );
}
