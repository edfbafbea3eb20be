/** A list of a source's dead messages, which follows the page's key or text (SPEC MO17). */
import type { ComponentChildren as Children, VNode } from 'preact';
import type { DeliveredMessage } from '../../client/connect.ts';
import { causeText } from '../../reports/diagnosis.ts';
import { keptFailureOf } from '../../reports/kept.ts';
import { count } from '../../reports/units.ts';
import { time } from '../shared/format.ts';
import { KeyLink } from '../shared/key-link.tsx';
import { Await, Card, Table } from '../shared/layout.tsx';
import { currentQuery, withQuery } from '../shared/location.ts';
import { bodyText, contains, MessageContent } from '../shared/message.tsx';
import { type Loaded, useFollow } from '../shared/polling.ts';
import { useSelection } from '../shared/scope.ts';
import {
  findLetters,
  LETTERS_PER_PAGE,
  LETTERS_READ_MAX,
  type Letter,
  type LetterPage,
  letterId,
} from './find-letters.ts';
import { MessageActions } from './peek.tsx';

export type SourceKind = 'queue' | 'group' | 'exchange';

interface Places {
  readonly queues: readonly string[];
  readonly group?: string | undefined;
  /** Tells the source's letters from those of others in the same queue. */
  isOwn?(message: DeliveredMessage): boolean;
}

/** Reads the messages again only when `watched` changes. */
export function useLetters({ queues, group, isOwn }: Places, watched: unknown): Loaded<LetterPage> {
  const { text = '', letters: start = '' } = currentQuery();
  const selection = { ...useSelection(), ...(group !== undefined && { group }) };
  const accepts = (message: DeliveredMessage): boolean =>
    (isOwn?.(message) ?? true) && (!text || contains(message, text));
  return useFollow(
    (signal) => findLetters({ queues, start, selection, accepts }, signal),
    [queues, text, start],
    watched,
  );
}

interface Props {
  readonly title: string;
  readonly kind: SourceKind;
  readonly loaded: Loaded<LetterPage>;
  readonly tools: Children;
  readonly children: Children;
}

export function Letters({ title, kind, loaded, tools, children }: Props): VNode {
  const { letter: at, text } = currentQuery();
  const { key } = useSelection();
  const failureOf = ({ message }: Letter) => keptFailureOf(message, kind);
  const opened = loaded.data?.letters.find((one) => letterId(one) === at);
  const sought = key === undefined ? text && ' with this text' : ' with this key';
  return (
    <div class="split">
      <Card title={title} tools={tools}>
        <p>{children}</p>
        <Await value={loaded}>
          {(page) => (
            <>
              <Table
                rows={page.letters}
                id={letterId}
                selected={at}
                empty={`This ${kind} has none${sought ?? ''}${page.next ? ' so far' : ''}.`}
                columns={[
                  [
                    'Offset',
                    (one) => (
                      <a href={withQuery({ letter: letterId(one) })}>{failureOf(one).offset}</a>
                    ),
                    'number',
                  ],
                  ['Since', ({ message }) => time(message.timestamp), 'nowrap'],
                  ['Key', ({ message }) => <KeyLink value={message.key} />, 'nowrap'],
                  ['Cause', (one) => causeText(failureOf(one))],
                  ['Body', ({ message }) => <code>{bodyText(message, 300)}</code>, 'wide'],
                ]}
              />
              <Further {...page} />
            </>
          )}
        </Await>
      </Card>
      {opened && <Opened key={at} letter={opened} number={failureOf(opened).offset} />}
    </div>
  );
}

function Further({ letters, next }: LetterPage): VNode {
  const isFull = letters.length === LETTERS_PER_PAGE;
  return (
    <div class="row end">
      {next && (
        <span class="muted">
          {isFull
            ? 'More follow.'
            : `This search stopped after ${count(LETTERS_READ_MAX)} messages.`}
        </span>
      )}
      {currentQuery()['letters'] && (
        <a class="button" href={withQuery({ letters: '', letter: '' })}>
          From the first
        </a>
      )}
      {next && (
        <a class="button" href={withQuery({ letters: next, letter: '' })}>
          {isFull ? 'Show more' : 'Search further'}
        </a>
      )}
    </div>
  );
}

function Opened({ letter, number }: { letter: Letter; number: number }): VNode {
  return (
    <Card
      isOpened
      title={`Dead message ${number}`}
      tools={
        <>
          <MessageActions name={letter.queue} message={letter.message} number={number} />
          <a href={withQuery({ letter: '' })}>Close</a>
        </>
      }
    >
      <MessageContent message={letter.message} />
    </Card>
  );
}
