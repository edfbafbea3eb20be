/** The delayed messages of a destination that have the page's key or text (SPEC MO18). */
import type { VNode } from 'preact';
import type { DelayedEntry, DelayedSelection, Message } from '../../client/connect.ts';
import { loadEach, optional } from '../../reports/loading.ts';
import { plural } from '../../reports/units.ts';
import { time } from '../shared/format.ts';
import { KeyLink } from '../shared/key-link.tsx';
import { Await, Card, Table } from '../shared/layout.tsx';
import { currentQuery, href, withQuery } from '../shared/location.ts';
import { bodyText, contains } from '../shared/message.tsx';
import { useFollow } from '../shared/polling.ts';
import { useSelection } from '../shared/scope.ts';
import { client } from '../shared/session.ts';

type Content = Omit<Message, 'offset'>;

/** Only a message has its key and text, so each takes a request. */
const SEARCHED_MAX = 100;
/** Bounds what the list reads beside the backlog of another destination. */
const LIST_REQUESTS_MAX = 5;

async function findDelayed(
  selection: DelayedSelection & { readonly startAfter?: string },
  accepts: (message: Content) => boolean,
  signal: AbortSignal,
) {
  const limits = { limit: SEARCHED_MAX + 1, maxRequests: LIST_REQUESTS_MAX };
  const { items, complete } = await client.delayed.search({ ...selection, ...limits });
  const entries = items.slice(0, SEARCHED_MAX);
  const matches = await loadEach(entries, signal, async (entry: DelayedEntry) => {
    const message = await optional(client.delayed.getMessage(entry.id));
    return message && accepts(message) ? { ...entry, message } : undefined;
  });
  const next = items.length > SEARCHED_MAX ? entries.at(-1)?.id : undefined;
  return { matches, searched: entries.length, complete, next };
}

export function DelayedMatches({ of }: { of: DelayedSelection }): VNode | null {
  const { text = '', delayed: startAfter } = currentQuery();
  const { key } = useSelection();
  const accepts = (message: Content): boolean =>
    key === undefined ? contains(message, text) : message.key === key;
  const loaded = useFollow(
    (signal) => findDelayed({ ...of, ...(startAfter && { startAfter }) }, accepts, signal),
    [text, startAfter],
    'only after an action',
  );
  if (loaded.data?.searched === 0 && loaded.data.complete) return null;
  return (
    <Card title="Delayed">
      <Await value={loaded}>
        {({ matches, searched, complete, next }) => (
          <>
            <Table
              rows={matches}
              id={({ id }) => id}
              empty={`None has this ${key === undefined ? 'text' : 'key'}${next || !complete ? ' so far' : ''}.`}
              columns={[
                [
                  'Due',
                  ({ id, due }) => (
                    <a href={href(['delayed'], { ...(of as object), at: id })}>{time(due)}</a>
                  ),
                  'nowrap',
                ],
                ['Key', ({ message }) => <KeyLink value={message.key} />, 'nowrap'],
                ['Body', ({ message }) => <code>{bodyText(message, 300)}</code>, 'preview'],
              ]}
            />
            <div class="row end">
              <span class="muted">
                Searched {plural(searched, 'delayed message')}.
                {!complete && ' Too many are delayed to list them all, so some can be missing.'}
              </span>
              {next && (
                <a class="button" href={withQuery({ delayed: next })}>
                  Search later ones
                </a>
              )}
            </div>
          </>
        )}
      </Await>
    </Card>
  );
}
