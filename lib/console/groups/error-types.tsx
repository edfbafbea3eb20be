/** Dead or waiting messages counted by error type, with an action for each type. */
import type { VNode } from 'preact';
import type { ErrorCounts, Group } from '../../client/connect.ts';
import { exampleText } from '../../health/diagnosis.ts';
import { count, keyText } from '../../health/units.ts';
import { time } from '../shared/format.ts';
import { Action } from '../shared/forms.tsx';
import { KeyLink } from '../shared/key-link.tsx';
import { Await, Card, Problem, Table } from '../shared/layout.tsx';
import { type Loaded, usePoll } from '../shared/polling.ts';
import { useSelection } from '../shared/scope.ts';

type Source = Pick<Group, 'errors'>;

interface DeadProps {
  readonly source: Source;
  /** Counting reads every dead message, so it is repeated only when this changes. */
  readonly shown: unknown;
  readonly mayRedrive: boolean;
  /** What the user must accept before a redrive. */
  readonly cautions?: readonly string[];
  /** Returns the confirmation. */
  redrive(selection: { readonly errorType: string; readonly key?: string }): Promise<string>;
}

export function ErrorTypes({
  source,
  shown,
  mayRedrive,
  cautions = [],
  redrive,
}: DeadProps): VNode {
  const selection = useSelection();
  const counts = usePoll((signal) => source.errors({ ...selection, signal }), [shown], 0);
  const ofKey = selection.key === undefined ? '' : ` of ${keyText(selection.key)}`;
  const action = (type: string) => (
    <Action
      label="Redrive these"
      title={`Redrive the messages${ofKey} with this error?`}
      check={async () => cautions}
      run={() => redrive({ ...selection, errorType: type })}
    >
      <p>
        <code>{type}</code>
      </p>
      <p>This includes those that the list of messages does not show.</p>
    </Action>
  );
  return (
    <ErrorTable
      kind="dead"
      source={source}
      counts={counts}
      action={mayRedrive ? action : undefined}
    />
  );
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
                [
                  'Type',
                  ({ error_type }) => error_type.replace(/(?<=^.{60}).+/su, '…') || '–',
                  'unbroken',
                ],
                ['Count', (one) => count(one.count), 'number'],
                ...(kind === 'waiting' ? [NEXT_DUE] : []),
                ['Example', (one) => exampleText(one) ?? '–', 'preview'],
                ...(action
                  ? [['Action', (one: Item) => action(one.error_type), 'unbroken'] as const]
                  : []),
              ]}
            />
            {has_more && <p class="muted">Further {kind} messages are not in these counts.</p>}
          </>
        )}
      </Await>
      {key === undefined && <FailingKeys kind={kind} source={source} />}
    </Card>
  );
}

/** Does not poll, because it reads messages for up to 5 s. */
function FailingKeys({ kind, source }: Pick<TableProps, 'kind' | 'source'>): VNode {
  const { data: keys, error } = usePoll(
    async () => (await source.errors({ waiting: kind === 'waiting', keys: true })).keys,
    [],
    0,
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
