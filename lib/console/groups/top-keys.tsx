/** The keys of a fair queue or group with the most messages waiting, in flight and retrying. */
import type { VNode } from 'preact';
import type { KeyLoad } from '../../client/connect.ts';
import { count, plural } from '../../reports/units.ts';
import { asFields } from '../../wire/fields.ts';
import { time } from '../shared/format.ts';
import { KeyLink } from '../shared/key-link.tsx';
import { Card, Table } from '../shared/layout.tsx';

interface TopKeysProps {
  keys: readonly KeyLoad[];
  settings: Readonly<Record<string, unknown>>;
}

const READY_COLUMN = [
  'Held back until',
  ({ ready_at: readyMs }: KeyLoad) => time(readyMs),
  'number',
] as const;

export function TopKeys({ keys, settings }: TopKeysProps): VNode {
  const { messages, per = '1s', burst = 1 } = asFields(settings['rate_per_key']);
  const hasRate = messages !== undefined;
  return (
    <Card title="Busiest keys">
      {hasRate && (
        <p>
          Each key gets {plural(Number(messages), 'message')} in {String(per)}.
          {Number(burst) > 1 && ` After a quiet time, its first ${burst} go without a wait.`}
        </p>
      )}
      <Table
        rows={keys}
        id={({ key }) => JSON.stringify(key)}
        empty="No key is known to be waiting or in flight."
        columns={[
          [
            'Key',
            ({ key }) =>
              key === null ? <span class="muted">no key</span> : <KeyLink value={key} />,
            'preview',
          ],
          ['Waiting', ({ waiting }) => count(waiting), 'number'],
          ['In flight', ({ inflight }) => count(inflight), 'number'],
          ['Retrying', ({ retrying = 0 }) => count(retrying), 'number'],
          ...(hasRate ? [READY_COLUMN] : []),
        ]}
      />
      <p class="muted">Keys are counted as workers or a target read ahead, so more may wait.</p>
    </Card>
  );
}
