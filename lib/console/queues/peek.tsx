/** The waiting messages of a queue, by page or by text. */

import type { VNode } from 'preact';
import type { DeliveredMessage, QueueInfo, RedriveOptions } from '../../client/connect.ts';
import { destinationsText, noReturnAdvice } from '../../health/redriven.ts';
import { count, plural } from '../../health/units.ts';
import { asFields } from '../../wire/fields.ts';
import { ErrorTypes } from '../groups/error-types.tsx';
import { Action, Form, Input } from '../shared/forms.tsx';
import { Await, Card } from '../shared/layout.tsx';
import { currentQuery, navigate, withQuery } from '../shared/location.ts';
import { contains, MessageContent } from '../shared/message.tsx';
import { PAGE_SIZE, Pager } from '../shared/paging.tsx';
import { type Loaded, usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { MessageTable } from '../streams/messages.tsx';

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

/** Does not poll, because each peek postpones the queue's expiry (SPEC Q7). */
export function usePeek(name: string): Loaded<Peeked> {
  const { text = '', from = '' } = currentQuery();
  const max = text ? PEEK_MAX : Math.min(pageStart() + PAGE_SIZE + 1, PEEK_MAX);
  return usePoll(
    async () => {
      const all = await client
        .queue(name)
        .get({ max, mode: 'peek', ...(from && { fromOffset: Number(from) }) });
      return {
        seen: all.length,
        next: (all.at(-1)?.offset ?? 0) + 1,
        found: text ? all.filter((one) => contains(one, text)) : all,
      };
    },
    [max, text, from],
    0,
  );
}

function lastDeaths(peeked: Peeked | undefined): readonly unknown[] {
  return peeked?.found.flatMap(({ headers }) => asFields(headers['x-death'])[0] ?? []) ?? [];
}

export function hasGroupLetters(peeked: Peeked | undefined): boolean {
  return lastDeaths(peeked).some((death) => asFields(death)['group']);
}

export function Peek({ info: { name, ready, retrying, type } }: { info: QueueInfo }): VNode {
  const isInOrder = type !== 'priority' && retrying === 0;
  const { text = '', from = '', at } = currentQuery();
  const start = pageStart();
  const end = start + PAGE_SIZE;
  const loaded = usePeek(name);
  const selected = loaded.data?.found.find(({ offset }) => String(offset) === at);
  return (
    <>
      <Form style="row" submit={(values) => navigate(withQuery({ ...values, after: '', at: '' }))}>
        <Input label="Text in key, headers or body" name="text" initial={text} />
        <Input label="From offset" name="from" initial={from} placeholder="Delivery order" />
        <button type="submit">Search</button>
      </Form>
      {lastDeaths(loaded.data).length > 0 && (
        <ErrorTypes
          shown={name}
          load={() => client.queue(name).errors()}
          redrive={(errorType) =>
            redrive(name, { errorType, groups: hasGroupLetters(loaded.data) })
          }
        />
      )}
      <div class="split">
        <Card
          title="Next messages"
          tools={<span class="muted">A snapshot. They stay in the queue.</span>}
        >
          <Await value={loaded}>
            {({ seen, next, found }) => (
              <>
                <MessageTable
                  messages={found.slice(start, end)}
                  empty={text ? 'No messages contain this text.' : 'No messages are waiting.'}
                />
                {found.length <= end && (seen > 0 || !from) && seen < ready && (
                  <p class="muted">
                    This covers {from ? '' : 'the first '}
                    {count(seen)} of {count(ready)} messages.{' '}
                    <a
                      href={withQuery({
                        from: `${isInOrder || from ? next : 0}`,
                        after: '',
                        at: '',
                      })}
                    >
                      Continue by offset
                    </a>
                  </p>
                )}
                <Pager next={found.length > end ? `${end}` : undefined} />
              </>
            )}
          </Await>
        </Card>
        {selected && (
          <Card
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

/** Redrives what fits, and describes the outcome. */
export async function redrive(name: string, options: RedriveOptions): Promise<string> {
  const total = await client.queue(name).redrive({ ...options, waitMs: 1_000 });
  const { redriven, skips = [] } = total;
  const to = destinationsText(total);
  const left = skips.map((one) => {
    const advice = noReturnAdvice(one.reason, 'Redrive, “To this queue”');
    return ` Left ${count(one.count)}: ${one.message}${advice ? `; ${advice}` : ''}.`;
  });
  return `Moved ${plural(redriven, 'message')}${to ? ` to ${to}` : ''}.${left.join('')}`;
}

function MessageActions({
  name,
  message: { offset, headers },
}: {
  name: string;
  message: DeliveredMessage;
}): VNode {
  const death = asFields(headers['x-death'])[0];
  const [offsets, groups] = [[offset], asFields(death)['group'] !== undefined];
  const discard = async () =>
    `Discarded ${plural(await client.queue(name).discard({ offsets }), 'message')}.`;
  return (
    <>
      {death && (
        <Action
          label="Redrive message"
          title={`Redrive message ${offset}?`}
          run={() => redrive(name, { offsets, groups })}
        >
          <p>It returns to the {groups ? 'group' : 'queue'} that it died in.</p>
        </Action>
      )}
      <Action
        label="Discard message"
        title={`Discard message ${offset}?`}
        tone="danger"
        run={discard}
      >
        <p>It is deleted without being dead-lettered.</p>
      </Action>
    </>
  );
}
