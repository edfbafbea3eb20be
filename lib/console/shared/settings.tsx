/** The settings in effect on a resource, and where each comes from. */

import type { ComponentChildren, VNode } from 'preact';
import type { StreamInfo } from '../../client/connect.ts';
import { shownEffectiveSettings, shownSettings } from '../../reports/setting-text.ts';
import { bytes, plural } from '../../reports/units.ts';
import { PageLink } from './access.tsx';
import { valueText } from './format.ts';
import { Badge, Card, Fields, Table } from './layout.tsx';

export function EffectiveSettings({
  settings,
  retries,
  children,
}: {
  children?: ComponentChildren;
  /** How many attempts a message gets, and over what time. */
  retries?: string | undefined;
  settings: StreamInfo['effective_settings'];
}): VNode {
  const rows = Object.entries(shownEffectiveSettings(settings));
  const defaults = rows.filter(([, { source }]) => source === 'default');
  const chosen = rows.filter((row) => !defaults.includes(row));
  return (
    <Card title="Effective settings" tools={children}>
      <Retries text={retries} />
      {rows.length === 0 && <p class="empty">No settings apply.</p>}
      {chosen.length > 0 && <SettingTable rows={chosen} />}
      <Defaults count={defaults.length}>
        <SettingTable rows={defaults} />
      </Defaults>
    </Card>
  );
}

/** A description does not say which settings were declared, and the parser that has the defaults is too large for the page. */
const GROUP_DEFAULTS: Readonly<Record<string, unknown>> = {
  mode: 'shared',
  ordering: 'none',
  on_failure: 'continue',
  fairness: 'none',
  lease: '30s',
  max_attempts: 4,
  backoff: { base: '5s', factor: 2, cap: '5m' },
  match: 'all',
  match_unfiltered: false,
  routing_key_globs: [],
};

export function GroupSettings({ settings }: { settings: object }): VNode {
  const { defaults = [], chosen = [] } = Object.groupBy(
    Object.entries(shownSettings(settings)),
    ([name, value]) =>
      JSON.stringify(value) === JSON.stringify(GROUP_DEFAULTS[name] ?? null)
        ? 'defaults'
        : 'chosen',
  );
  return (
    <>
      {chosen.length > 0 && <Fields values={Object.fromEntries(chosen)} />}
      <Defaults count={defaults.length}>
        <Fields values={Object.fromEntries(defaults)} />
      </Defaults>
    </>
  );
}

function Defaults({ count, children }: { count: number; children: VNode }): VNode | null {
  if (count === 0) return null;
  return (
    <details>
      <summary>{plural(count, 'default setting')}</summary>
      {children}
    </details>
  );
}

function SettingTable({
  rows,
}: {
  rows: readonly [name: string, setting: { readonly value: unknown; readonly source: string }][];
}): VNode {
  return (
    <Table
      rows={rows}
      id={([name]) => name}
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
  );
}

export function Retries({ text }: { text: string | undefined }): VNode | null {
  return text === undefined ? null : <p>A failing message gets {text}.</p>;
}

function Source({ source }: { source: string }): VNode {
  const [, kind, prefix] = /^(policy|operator):(.*)$/s.exec(source) ?? [];
  if (kind === 'policy')
    return (
      <PageLink path={['policies']} query={{ prefix }}>
        Policy {prefix}
      </PageLink>
    );
  if (kind === 'operator')
    return (
      <PageLink path={['policies', kind]} query={{ prefix }}>
        Operator policy {prefix}
      </PageLink>
    );
  return source === 'argument' ? <Badge tone="good">declared</Badge> : <Badge>{source}</Badge>;
}
