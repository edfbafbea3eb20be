/** What the views of a key in a queue and in a group share: the heading, the pause and the way to its dead letters. */
import type { ComponentChildren as Children, VNode } from 'preact';
import { useContext } from 'preact/hooks';
import type { ErrorCounts, Group, GroupInfo, QueueInfo } from '../../client/connect.ts';
import { failingKeysText } from '../../reports/diagnosis.ts';
import { plural } from '../../reports/units.ts';
import { directQueueOf } from '../groups/dead-letters.tsx';
import { PageLink } from '../shared/access.tsx';
import { time } from '../shared/format.ts';
import { Heading, Problem } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { useFollow } from '../shared/polling.ts';
import { Scope, useMayRepair } from '../shared/scope.ts';

export function totalOf({ items }: ErrorCounts): number {
  return items.reduce((sum, one) => sum + one.count, 0);
}

export function KeyHeading({ children }: { children: Children }): VNode {
  const { path = [], key = '' } = useContext(Scope);
  const [kind, source, , group] = path;
  return (
    <Heading
      title={key}
      kind={
        <>
          Key in the {kind === 'queues' ? 'queue' : 'group'}{' '}
          <a href={href(path)}>{group === undefined ? source : `${source} / ${group}`}</a>
        </>
      }
    >
      {children}
    </Heading>
  );
}

interface StateProps {
  readonly source: Pick<Group, 'retry'>;
  readonly info: GroupInfo | QueueInfo;
  /** Those in effect, under their stored names. */
  readonly settings: Readonly<Record<string, unknown>>;
}

export function KeyState({ source, info, settings }: StateProps): VNode {
  const { key = '' } = useContext(Scope);
  const load = info.top_keys?.find((one) => one.key === key);
  const failing = info.push?.failing_keys?.filter((one) => one.key === key) ?? [];
  const queue = directQueueOf(settings);
  return (
    <>
      {settings['fairness'] === 'key' && <Pause source={source} readyMs={load?.ready_at} />}
      {failing.length > 0 && <p class="notice warn">The key {failingKeysText(failing, time)}.</p>}
      {load !== undefined && load.inflight > 0 && (
        <p>It has {plural(load.inflight, 'message')} in flight.</p>
      )}
      {queue !== undefined && (
        <p>
          See this key in the dead-letter queue{' '}
          <PageLink path={['queues', queue]} query={{ key }} />.
        </p>
      )}
    </>
  );
}

/** Only a dry run of a retry tells a pause from a wait for the rate. */
function Pause({
  source,
  readyMs,
}: Pick<StateProps, 'source'> & { readyMs: number | undefined }): VNode {
  const { key = '' } = useContext(Scope);
  const mayAsk = useMayRepair();
  const { data, error } = useFollow(
    async (signal) => (mayAsk ? source.retry({ key, dryRun: true, signal }) : undefined),
    [],
    [readyMs],
  );
  const until = readyMs === undefined ? '' : ` until ${time(readyMs)}`;
  if (data?.pause_ended)
    return <p class="notice warn">This key is paused{until}. Retry now ends the pause.</p>;
  return (
    <>
      <Problem error={error} />
      {data && <p>This key is not paused.{until && ` It waits for its rate${until}.`}</p>}
      {!data && until && <p>This key waits for its rate or a pause{until}.</p>}
    </>
  );
}
