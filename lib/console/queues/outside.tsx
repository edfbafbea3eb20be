/** The messages of a queue or group that are stored outside it: kept, dead-lettered and delayed ones (SPEC MO17, MO18). */
import type { VNode } from 'preact';
import type { GroupInfo, QueueInfo } from '../../client/connect.ts';
import { isKeepingQueue } from '../../reports/kept.ts';
import { effectiveValues } from '../../reports/setting-text.ts';
import type { Letters } from '../../reports/source-state.ts';
import { groupOf, type Parent } from '../editing/resources.tsx';
import { DelayedMatches } from '../keys/delayed-matches.tsx';
import { currentQuery } from '../shared/location.ts';
import { client } from '../shared/session.ts';
import { DeadLettered } from './dead-lettered.tsx';
import { Kept } from './kept.tsx';

interface Props<Info> {
  readonly info: Info;
  /** The source's letters in dead-letter queues. A key's view searches without them. */
  readonly counted?: readonly Letters[];
}

export function OutsideQueue({ info, counted = [] }: Props<QueueInfo>): VNode {
  const { name, kept, effective_settings: settings } = info;
  const { key, text } = currentQuery();
  return (
    <>
      {kept && <Kept source={name} kind="queue" kept={client.queue(name).kept} counts={kept} />}
      <DeadLettered origins={[name]} settings={effectiveValues(settings)} counted={counted} />
      {(key || text) && !isKeepingQueue(name) && <DelayedMatches of={{ queue: name }} />}
    </>
  );
}

export function OutsideGroup({
  parent,
  info,
  counted = [],
}: Props<GroupInfo> & { readonly parent: Parent }): VNode {
  const [kind, source] = parent;
  const { name, kept: counts, settings, partitions } = info;
  const { kept } = groupOf(parent, name);
  const origins = partitions?.map(({ stream }) => stream) ?? [source];
  return (
    <>
      {counts && <Kept source={source} kind="group" group={name} kept={kept} counts={counts} />}
      <DeadLettered origins={origins} group={name} settings={settings} counted={counted} />
      {currentQuery()['key'] && (
        <DelayedMatches of={kind === 'streams' ? { stream: source } : { superStream: source }} />
      )}
    </>
  );
}
