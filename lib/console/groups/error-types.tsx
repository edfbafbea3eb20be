/** Dead or waiting messages counted by error type, with an action for each type. */
import type { VNode } from 'preact';
import type { ErrorCounts, Group } from '../../client/connect.ts';
import { exampleText } from '../../reports/diagnosis.ts';
import { count, keyText } from '../../reports/units.ts';
import { time } from '../shared/format.ts';
import { KeyLink } from '../shared/key-link.tsx';
import { Await, Card, Problem, Table } from '../shared/layout.tsx';
import { type Loaded, useFollow } from '../shared/polling.ts';
import { useSelection } from '../shared/scope.ts';

type Source = Pick<Group, 'errors'>;

interface DeadProps {
  readonly source: Source;
  /** Counting reads every dead message, so it is repeated only when this changes. */
  readonly watched: unknown;
  /** Undefined if the user may not redrive. */
  readonly redrive: ((action: RedriveOfType) => VNode) | undefined;
}

interface RedriveOfType {
  readonly label: string;
  readonly title: string;
  readonly only: { readonly errorType: string };
  readonly children: VNode;
}

export function ErrorTypes({ source, watched, redrive }: DeadProps): VNode {
  const selection = useSelection();
  const counts = useFollow((signal) => source.errors({ ...selection, signal }), [], watched);
  const ofKey = selection.key === undefined ? '' : ` of ${keyText(selection.key)}`;
  const action =
    redrive &&
    ((errorType: string) =>
      redrive({
        label: 'Redrive these',
        title: `Redrive the messages${ofKey} with this error?`,
        only: { errorType },
        children: (
          <p>
            <code>{errorType}</code>
          </p>
        ),
      }));
  return <ErrorTable kind="dead" source={source} counts={counts} action={action} />;
}

interface TableProps {
  readonly kind: 'dead' | 'waiting';
  readonly source: Source;
  readonly counts: Loaded<ErrorCounts>;
  /** Undefined if the user may not act. */
  readonly action: ((errorType: string) => VNode) | undefined;
}

type Item = ErrorCounts['items'][number];

const NEXT_DUE = ['Next due', (one: Item) => time(one.next_due_at), 'number'] as const;

export function ErrorTable({ kind, source, counts, action }: TableProps): VNode {
  const { key } = useSelection();
  return (
    <Card title={kind === 'dead' ? 'Error types' : 'Waiting for a retry'}>
      <Await value={counts}>
        {({ items, has_more }) => (
          <>
            <Table
              rows={items}
              id={({ error_type }) => error_type}
              empty={kind === 'dead' ? 'No errors.' : 'No message waits for a backoff or delay.'}
              columns={[
                ['Type', ({ error_type }) => error_type || '–'],
                ['Count', (one) => count(one.count), 'number'],
                ...(kind === 'waiting' ? [NEXT_DUE] : []),
                ['Example', (one) => exampleText(one) ?? '–'],
                ...(action
                  ? [['Action', (one: Item) => action(one.error_type), 'unbroken'] as const]
                  : []),
              ]}
            />
            {has_more && <p class="muted">Further {kind} messages are not in these counts.</p>}
          </>
        )}
      </Await>
      {key === undefined && counts.data && (
        <FailingKeys kind={kind} source={source} counts={counts} />
      )}
    </Card>
  );
}

/** Reads messages for up to 5 s, and so follows only the counts by type. */
function FailingKeys({ kind, source, counts }: Omit<TableProps, 'action'>): VNode {
  const { data: keys, error } = useFollow(
    async () => (await source.errors({ waiting: kind === 'waiting', keys: true })).keys,
    [],
    counts.data?.items.map((one) => one.count) ?? [],
  );
  if (!keys?.items.some(({ key }) => key !== null)) return <Problem error={error} />;
  const { items, total, incomplete } = keys;
  return (
    <>
      <h3>Keys with the most failures</h3>
      <ul class="keys">
        {items.map(({ key, count: failed }) => (
          <li key={keyText(key)}>
            {key === null ? <span class="muted">no key</span> : <KeyLink value={key} />}{' '}
            <b>{count(failed)}</b>
          </li>
        ))}
        {total > items.length && <li class="muted">and {count(total - items.length)} more</li>}
      </ul>
      {incomplete && (
        <p class="muted">
          Not all messages were read, so a count can be too low and a key missing.
        </p>
      )}
    </>
  );
}
