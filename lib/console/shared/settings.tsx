/** The settings in effect on a resource, and where each comes from. */
import type { VNode } from 'preact';
import type { StreamInfo } from '../../client/connect.ts';
import { bytes } from '../../health/units.ts';
import { valueText } from './format.ts';
import { Badge, Card, Table } from './layout.tsx';
import { href } from './location.ts';

export function EffectiveSettings({
  settings,
  children,
}: {
  children?: VNode;
  settings: StreamInfo['effective_settings'];
}): VNode {
  return (
    <Card title="Effective settings" tools={children}>
      <Table
        rows={Object.entries(settings)}
        id={([name]) => name}
        empty="No settings apply."
        columns={[
          ['Setting', ([name]) => <code>{name}</code>],
          [
            'Value',
            ([name, { value }]) =>
              name.endsWith('bytes') && typeof value === 'number' ? bytes(value) : valueText(value),
          ],
          ['Source', ([, { source }]) => <Source source={source} />],
        ]}
      />
    </Card>
  );
}

function Source({ source }: { source: string }): VNode {
  const [, kind, prefix] = /^(policy|operator):(.*)$/s.exec(source) ?? [];
  if (kind === 'policy') return <a href={href(['policies'], { prefix })}>Policy {prefix}</a>;
  if (kind === 'operator')
    return <a href={href(['policies', kind], { prefix })}>Operator policy {prefix}</a>;
  return source === 'argument' ? <Badge tone="good">declared</Badge> : <Badge>{source}</Badge>;
}
