/** The keys of a fair queue or group with the most messages waiting and in flight. */
import type { VNode } from 'preact';
import type { KeyLoad } from '../../client/connect.ts';
import { count } from '../../health/units.ts';
import { Card, Table } from '../shared/layout.tsx';

export function TopKeys({ keys }: { keys: readonly KeyLoad[] }): VNode {
  return (
    <Card title="Busiest keys">
      <Table
        rows={keys}
        id={({ key }) => JSON.stringify(key)}
        empty="No key is known to be waiting or in flight."
        columns={[
          ['Key', ({ key }) => key ?? <span class="muted">no key</span>, 'preview'],
          ['Waiting', ({ waiting }) => count(waiting), 'number'],
          ['In flight', ({ inflight }) => count(inflight), 'number'],
        ]}
      />
      <p class="muted">Keys are counted as workers or a target read ahead, so more may wait.</p>
    </Card>
  );
}
