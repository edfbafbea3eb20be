/** A stream's messages: the live tail, or a page from a position. */
import type { VNode } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import type { Gap, Message, StreamInfo } from '../../client/connect.ts';
import { count } from '../../reports/units.ts';
import { headerPairs, parseFilter, position, time } from '../shared/format.ts';
import { Form, Input, type Values } from '../shared/forms.tsx';
import { KeyLink } from '../shared/key-link.tsx';
import { Await, Badge, Card, Problem, Table } from '../shared/layout.tsx';
import { currentQuery, navigate, withQuery } from '../shared/location.ts';
import { bodyText, contains, lastErrorOf, StoredMessage } from '../shared/message.tsx';
import {
  type Loaded,
  Session,
  useConnected,
  useEvent,
  usePoll,
  useVisible,
} from '../shared/polling.ts';
import { clientWith, events } from '../shared/session.ts';

const ROWS = 50;
/** How far back a filtered tail starts, and how many messages one search for text downloads. */
const FILTER_WINDOW = 10_000;
const SEARCH_BYTES_MAX = 32 * 2 ** 20;
const FILTER_NOTE = 'A filter matches the key or headers; to find part of a body, search for text.';
/** Rendering is limited to this interval, whatever the message rate. */
const RENDER_EVERY_MS = 250;

export function Messages({ info }: { info: StreamInfo }): VNode {
  const { from, before, filter = '', text = '', at, partition } = currentQuery();
  const search = (values: Values): void => {
    // In a super stream, a key decides the partition.
    const hasKey = partition && parseFilter(values['filter'] ?? '').key !== undefined;
    navigate(withQuery({ ...values, before: '', at: '', ...(hasKey && { partition: '' }) }));
  };
  // On a phone, the form would push the messages off the screen.
  const [isWide] = useState(() => matchMedia('(min-width: 601px)').matches);
  return (
    <>
      <details open={isWide || Boolean(from || filter || text)}>
        <summary>Find messages</summary>
        <Form style="row" submit={search}>
          <Input
            label="Jump to offset or time"
            name="from"
            initial={from}
            placeholder="120, first, 15m or 2026-01-31 09:00"
          />
          <Input
            label="Filter"
            name="filter"
            initial={filter}
            placeholder="key=value, header=value, filter values or JSON"
          />
          <Input label="Text in key, headers or body" name="text" initial={text} />
          <button type="submit">Apply</button>
        </Form>
      </details>
      <div class="split">
        {from || text || before ? (
          <History
            info={info}
            from={from || `-${FILTER_WINDOW}`}
            before={from || text ? undefined : before}
            filter={filter}
            text={text}
          />
        ) : (
          <Tail key={filter} info={info} filter={filter} />
        )}
        {at && (
          <Card isOpened title={`Message ${at}`} tools={<a href={withQuery({ at: '' })}>Close</a>}>
            <StoredMessage stream={info.name} offset={Number(at)} />
          </Card>
        )}
      </div>
    </>
  );
}

/** Disconnects while inactive. Then, and after a failure, it starts again from the latest messages. */
function useTail(
  stream: string,
  filter: string,
  isActive: boolean,
): Loaded<Message[]> & { readonly warnings: readonly string[] } {
  const [warnings, setWarnings] = useState<readonly string[]>([]);
  const [state, setState] = useState<Loaded<Message[]>>({});
  const [attempt, setAttempt] = useState(0);
  const changes = useEvent(events, 'change');
  const { intervalMs } = useContext(Session);
  useEffect(() => {
    if (!isActive) return;
    const abort = new AbortController();
    const latest: Message[] = [];
    let timer: number | undefined;
    const render = () => {
      timer = undefined;
      setState({ data: latest.toReversed() });
    };
    const follow = async () => {
      const warn = (text: string) => setWarnings((all) => [...new Set(all).add(text)]);
      const client = clientWith(warn, undefined, {
        // The client would retry on its own, while the tail still said "live".
        onRetry({ error }) {
          throw error;
        },
      });
      const from = filter ? -FILTER_WINDOW : -ROWS;
      for await (const message of client.follow({
        stream,
        from,
        ...parseFilter(filter),
        signal: abort.signal,
        onGap() {},
      })) {
        if (latest.push(message) > ROWS) latest.shift();
        timer ??= window.setTimeout(render, RENDER_EVERY_MS);
      }
    };
    setState(({ data }) => ({ data }));
    follow().catch((error) => {
      clearTimeout(timer);
      setState(({ data }) => ({ data, error }));
      if (error.retryable) timer = window.setTimeout(() => setAttempt(attempt + 1), intervalMs);
    });
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [stream, filter, isActive, changes, attempt]);
  return { ...state, warnings };
}

function ReadWarnings({ warnings }: { warnings: readonly string[] }): VNode {
  return (
    <>
      {warnings.map((text) => (
        <p key={text} class="notice warn">
          Warning: {text}.
        </p>
      ))}
    </>
  );
}

function Tail({ info, filter }: { info: StreamInfo; filter: string }): VNode {
  const [isPaused, setPaused] = useState(false);
  const { data = [], error, warnings } = useTail(info.name, filter, useVisible() && !isPaused);
  const connection = useConnected() && !error ? 'live' : 'disconnected';
  const state = isPaused ? 'paused' : connection;
  return (
    <Card
      title="Latest messages"
      tools={
        <>
          <Badge tone={state === 'live' ? 'good' : 'warn'}>{state}</Badge>
          <button type="button" onClick={() => setPaused(!isPaused)}>
            {isPaused ? 'Resume' : 'Pause'}
          </button>
        </>
      }
    >
      <Problem error={error} />
      <ReadWarnings warnings={warnings} />
      {filter && info.messages > FILTER_WINDOW && (
        <p class="notice plain">
          This covers the last {count(FILTER_WINDOW)} of {count(info.messages)} messages.{' '}
          <a href={withQuery({ from: 'first' })}>Search from the first</a>
        </p>
      )}
      <MessageTable
        stream={info.name}
        messages={data.filter(({ offset }) => offset >= info.first)}
        onSelect={() => setPaused(true)}
        empty={filter ? `Waiting for a match. ${FILTER_NOTE}` : 'Waiting for messages.'}
      />
      <div class="row end">
        <Older first={info.first} before={olderThanTail(info, filter, data)} />
      </div>
    </Card>
  );
}

/** A filtered tail with few matches has shown all of its window. */
function olderThanTail(
  { next }: StreamInfo,
  filter: string,
  shown: readonly Message[],
): number | undefined {
  const oldest = shown.at(-1)?.offset;
  return filter && shown.length < ROWS ? Math.min(next - FILTER_WINDOW, oldest ?? next) : oldest;
}

interface Selection {
  info: StreamInfo;
  from: string;
  /** Replaces `from`, and selects the newest matches below this offset. */
  before: string | undefined;
  filter: string;
  text: string;
}

async function find({ info, from, before, filter, text }: Selection, signal: AbortSignal) {
  const result = {
    messages: [] as Message[],
    warnings: [] as string[],
    missing: 0,
    lost: 0,
    seen: 0,
    next: undefined as number | undefined,
  };
  const client = clientWith((warning) => result.warnings.push(warning));
  const limit = text ? FILTER_WINDOW : ROWS;
  const onGap = (gap: Gap) => {
    result[gap.lost ? 'lost' : 'missing'] += gap.missing;
  };
  let size = 0;
  for await (const message of client.read({
    stream: info.name,
    ...(before ? { newest: ROWS, before: Number(before) } : { from: position(from) }),
    ...parseFilter(filter),
    limit,
    signal,
    onGap,
  })) {
    if (!text || contains(message, text)) result.messages.push(message);
    size += message.body.length;
    if (++result.seen === limit || result.messages.length === ROWS || size >= SEARCH_BYTES_MAX)
      return { ...result, next: message.offset + 1 };
  }
  return { ...result, ...(before && { next: Number(before) }) };
}

function History(selection: Selection): VNode {
  const { info, from, before, filter, text } = selection;
  const loaded = usePoll((signal) => find(selection, signal), [from, before, filter, text], 0);
  const isLatest = from === `-${FILTER_WINDOW}`;
  const title = isLatest ? `In the last ${count(FILTER_WINDOW)} messages` : `Messages from ${from}`;
  return (
    <Card
      title={before ? `Messages before ${before}` : title}
      tools={
        <a class="button" href={withQuery({ from: '', before: '', text: '', at: '' })}>
          Go live
        </a>
      }
    >
      <Await value={loaded}>
        {({ messages, warnings, missing, lost, seen, next }) => (
          <>
            <ReadWarnings warnings={warnings} />
            {missing > 0 && (
              <p class="notice warn">Messages that are no longer stored: {count(missing)}.</p>
            )}
            {lost > 0 && <p class="notice bad">Messages that storage has lost: {count(lost)}.</p>}
            <MessageTable
              stream={info.name}
              messages={messages}
              empty={`No messages match from this position. ${filter && !text ? FILTER_NOTE : ''}`}
            />
            <div class="row end">
              {text && (
                <span class="muted">
                  Searched {count(seen)} of {count(info.messages)} messages.
                </span>
              )}
              {text && isLatest && info.messages > FILTER_WINDOW && (
                <a class="button" href={withQuery({ from: 'first' })}>
                  Search from the first
                </a>
              )}
              {!text && from !== 'first' && !(before && messages.length < ROWS) && (
                <Older first={info.first} before={messages[0]?.offset ?? info.next} />
              )}
              {next !== undefined && next < info.next && (
                <a class="button" href={withQuery({ from: next, before: '' })}>
                  {text ? 'Search further' : 'Newer'}
                </a>
              )}
            </div>
          </>
        )}
      </Await>
    </Card>
  );
}

function Older({ first, before = 0 }: { first: number; before: number | undefined }): VNode | null {
  return before > first ? (
    <a class="button" href={withQuery({ from: '', before })}>
      Older
    </a>
  ) : null;
}

const HEADERS_COLUMN = [
  'Headers',
  ({ headersText }: Message) => <code>{headerPairs(headersText).slice(0, 200)}</code>,
  'wide',
] as const;

const ERROR_COLUMN = ['Error', (message: Message) => lastErrorOf(message) ?? '–', 'wide'] as const;

/** A dead letter's headers begin with its history, of which a row has room only for the error. */
function showsHeaders(message: Message): boolean {
  return message.headersText !== '{}' && lastErrorOf(message) === undefined;
}

export function MessageTable({
  stream,
  messages,
  empty,
  onSelect,
}: {
  stream?: string;
  messages: readonly Message[];
  empty: string;
  onSelect?: () => void;
}): VNode {
  return (
    <Table
      rows={messages}
      id={({ offset }) => offset}
      selected={currentQuery()['at']}
      empty={empty}
      columns={[
        [
          'Offset',
          ({ offset }) => (
            <a href={withQuery({ at: offset })} onFocus={onSelect} onClick={onSelect}>
              {offset}
            </a>
          ),
          'number',
        ],
        ['Time', ({ timestamp }) => time(timestamp), 'nowrap'],
        ['Key', ({ key }) => <KeyLink stream={stream} value={key} />, 'nowrap'],
        ...(messages.some(lastErrorOf) ? [ERROR_COLUMN] : []),
        ...(messages.some(showsHeaders) ? [HEADERS_COLUMN] : []),
        ['Body', (message) => <code>{bodyText(message, 300)}</code>, 'preview'],
      ]}
    />
  );
}
