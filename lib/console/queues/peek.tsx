/** The waiting messages of a queue, by page or by text. */
import type { VNode } from 'preact';
import { count, plural } from '../../health/units.ts';
import { Action, Form, Input } from '../shared/forms.tsx';
import { Await, Card } from '../shared/layout.tsx';
import { currentQuery, navigate, withQuery } from '../shared/location.ts';
import { contains, MessageContent } from '../shared/message.tsx';
import { PAGE_SIZE, Pager } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { MessageTable } from '../streams/messages.tsx';

/** The API's limit. A peek always starts at the head of the queue. */
const PEEK_MAX = 1_000;

/** Does not poll, because each peek postpones the queue's expiry (SPEC Q7). */
export function Peek({ name, ready }: { name: string; ready: number }): VNode {
  const { text = '', after, at } = currentQuery();
  const start = Math.max(Math.trunc(Number(after)) || 0, 0);
  const end = start + PAGE_SIZE;
  const max = text ? PEEK_MAX : Math.min(end + 1, PEEK_MAX);
  const loaded = usePoll(
    async () => {
      const all = await client.queue(name).get({ max, mode: 'peek' });
      return { seen: all.length, found: text ? all.filter((one) => contains(one, text)) : all };
    },
    [max, text],
    0,
  );
  const selected = loaded.data?.found.find(({ offset }) => String(offset) === at);
  return (
    <>
      <Form style="row" submit={(values) => navigate(withQuery({ ...values, after: '', at: '' }))}>
        <Input label="Text in key, headers or body" name="text" initial={text} />
        <button type="submit">Search</button>
      </Form>
      <div class="split">
        <Card
          title="Next messages"
          tools={<span class="muted">A snapshot. They stay in the queue.</span>}
        >
          <Await value={loaded}>
            {({ seen, found }) => (
              <>
                <MessageTable
                  messages={found.slice(start, end)}
                  empty={text ? 'No messages contain this text.' : 'No messages are waiting.'}
                />
                {found.length <= end && seen < ready && (
                  <p class="muted">
                    This covers the first {count(seen)} of {count(ready)} messages. Those that wait
                    for a retry are not shown.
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
                {selected.headers['x-death'] !== undefined && (
                  <RedriveOne name={name} offset={selected.offset} />
                )}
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

function RedriveOne({ name, offset }: { name: string; offset: number }): VNode {
  const run = async () => {
    const { redriven, skipped } = await client.queue(name).redrive({ offsets: [offset] });
    return skipped > 0
      ? 'It has no queue that can take it.'
      : `Moved ${plural(redriven, 'message')}.`;
  };
  return (
    <Action label="Redrive message" title={`Redrive message ${offset}?`} run={run}>
      <p>It returns to the queue that it died in.</p>
    </Action>
  );
}
