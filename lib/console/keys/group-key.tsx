/** One key in a group: its pause, errors and unfinished messages, with the actions that affect no other key. */
import type { VNode } from 'preact';
import { keyText } from '../../reports/units.ts';
import { groupOf, type Parent } from '../editing/resources.tsx';
import { DeadAction } from '../groups/dead-action.tsx';
import { Deliveries } from '../groups/deliveries.tsx';
import { RetryNow } from '../groups/waiting.tsx';
import { OutsideGroup } from '../queues/outside.tsx';
import { Await } from '../shared/layout.tsx';
import { Activity, useFollow, usePoll } from '../shared/polling.ts';
import { activityOf } from '../streams/stream-status.ts';
import { KeyHeading, KeyState, totalOf } from './key-page.tsx';

interface Props {
  readonly parent: Parent;
  readonly name: string;
  readonly messageKey: string;
}

export function GroupKeyView({ parent, name, messageKey: key }: Props): VNode {
  const [, source] = parent;
  const group = groupOf(parent, name);
  const loaded = usePoll(() => group.info());
  const dead = useFollow(
    async (signal) => totalOf(await group.errors({ key, signal })),
    [],
    [loaded.data?.dead, loaded.data?.kept],
  );
  return (
    <>
      <KeyHeading>
        {loaded.data && <RetryNow source={group} isMain={dead.data === 0} />}
        {Boolean(dead.data) && (
          <>
            <DeadAction
              group={group}
              verb="redrive"
              label="Redrive"
              title={`Redrive the dead messages of ${keyText(key)}?`}
              isMain
            />
            <DeadAction
              group={group}
              verb="discard"
              label="Discard"
              title={`Discard the dead messages of ${keyText(key)}?`}
            />
          </>
        )}
      </KeyHeading>
      <Await value={loaded}>
        {(info) => (
          <Activity.Provider value={activityOf(info)}>
            <KeyState source={group} info={info} settings={info.settings} />
            <OutsideGroup parent={parent} info={info} />
            <Await value={dead}>
              {(total) => (
                <Deliveries source={source} group={group} info={{ ...info, dead: total }} />
              )}
            </Await>
          </Activity.Provider>
        )}
      </Await>
    </>
  );
}
