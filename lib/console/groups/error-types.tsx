/** Dead messages counted by error type, with a redrive for each type. */
import type { VNode } from 'preact';
import type { ErrorCounts } from '../../client/connect.ts';
import { exampleText } from '../../health/diagnosis.ts';
import { count } from '../../health/units.ts';
import { Action } from '../shared/forms.tsx';
import { Await, Card, Table } from '../shared/layout.tsx';
import { usePoll } from '../shared/polling.ts';

interface Source {
  /** Counting reads every dead message, so it is repeated only when this changes. */
  readonly shown: unknown;
  load(): Promise<ErrorCounts>;
  /** Returns the confirmation. */
  redrive(errorType: string): Promise<string>;
}

export function ErrorTypes({ shown, load, redrive }: Source): VNode {
  const counts = usePoll(load, [shown], 0);
  const action = ({ error_type: type }: ErrorCounts['items'][number]) => (
    <Action
      label="Retry these"
      title="Redrive the messages with this error?"
      run={() => redrive(type)}
    >
      <p>
        <code>{type}</code>
      </p>
      <p>This includes those that the list of messages does not show.</p>
    </Action>
  );
  return (
    <Card title="Error types">
      <Await value={counts}>
        {({ items, has_more }) => (
          <>
            <Table
              rows={items}
              id={({ error_type }) => error_type}
              empty="No errors."
              columns={[
                [
                  'Type',
                  ({ error_type }) => error_type.replace(/(?<=^.{60}).+/su, '…'),
                  'unbroken',
                ],
                ['Count', (one) => count(one.count), 'number'],
                ['Example', (one) => exampleText(one) ?? '–', 'preview'],
                ['Action', action, 'unbroken'],
              ]}
            />
            {has_more && <p class="muted">Further dead messages are not in these counts.</p>}
          </>
        )}
      </Await>
    </Card>
  );
}
