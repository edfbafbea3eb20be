/** The settings in effect on a resource, and where each comes from. */
import type { VNode } from 'preact';
import type { StreamInfo } from '../../client/connect.ts';
import { shownEffectiveSettings } from '../../health/setting-text.ts';
import { bytes } from '../../health/units.ts';
import { valueText } from './format.ts';
import { Badge, Card, Table } from './layout.tsx';
import { href } from './location.ts';

export function EffectiveSettings({
  settings,
  retries,
  children,
}: {
  children?: VNode;
  /** How many attempts a message gets, and over what time. */
  retries?: string | undefined;
  settings: StreamInfo['effective_settings'];
}): VNode {
  return (
    <Card title="Effective settings" tools={children}>
      <Retries text={retries} />
      <Table
        rows={Object.entries(shownEffectiveSettings(settings))}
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

export function Retries({ text }: { text: string | undefined }): VNode | null {
  return text === undefined ? null : <p>A failing message gets {text}.</p>;
}

function Source({ source }: { source: string }): VNode {
  const [, kind, prefix] = /^(policy|operator):(.*)$/s.exec(source) ?? [];
  if (kind === 'policy') return <a href={href(['policies'], { prefix })}>Policy {prefix}</a>;
  if (kind === 'operator')
    return <a href={href(['policies', kind], { prefix })}>Operator policy {prefix}</a>;
  return source === 'argument' ? <Badge tone="good">declared</Badge> : <Badge>{source}</Badge>;
}
