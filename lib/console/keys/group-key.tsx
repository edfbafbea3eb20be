/** One key in a group: its pause, errors and unfinished messages, with the actions that affect no other key. */
import type { VNode } from 'preact';
import type { Group } from '../../client/connect.ts';
import { keyText, plural } from '../../health/units.ts';
import { groupOf, type Parent } from '../editing/resources.tsx';
import { Deliveries } from '../groups/deliveries.tsx';
import { RetryNow } from '../groups/waiting.tsx';
import { Await } from '../shared/layout.tsx';
import { LongAction } from '../shared/long-action.tsx';
import { usePoll } from '../shared/polling.ts';
import { useMayRepair } from '../shared/scope.ts';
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
  const dead = usePoll(async (signal) => totalOf(await group.errors({ key, signal })), [], 0);
  return (
    <>
      <KeyHeading>
        {loaded.data && <RetryNow source={group} isMain={dead.data === 0} />}
        {Boolean(dead.data) && <DeadActions group={group} messageKey={key} />}
      </KeyHeading>
      <Await value={loaded}>
        {(info) => (
          <>
            <KeyState source={group} info={info} settings={info.settings} />
            <Await value={dead}>
              {(total) => (
                <Deliveries source={source} group={group} info={{ ...info, dead: total }} />
              )}
            </Await>
          </>
        )}
      </Await>
    </>
  );
}

function DeadActions({
  group,
  messageKey: key,
}: {
  group: Group;
  messageKey: string;
}): VNode | null {
  if (!useMayRepair()) return null;
  const preview = async (signal: AbortSignal): Promise<VNode> => (
    <p>The key has {plural(totalOf(await group.errors({ key, signal })), 'dead message')}.</p>
  );
  return (
    <>
      <LongAction
        label="Redrive"
        title={`Redrive the dead messages of ${keyText(key)}?`}
        tone="primary"
        verb="requeued"
        preview={preview}
        run={async (controls) =>
          `Requeued ${plural(await group.redrive({ key, ...controls }), 'message')}.`
        }
      >
        <p>Workers will receive them again.</p>
      </LongAction>
      <LongAction
        label="Discard"
        title={`Discard the dead messages of ${keyText(key)}?`}
        tone="danger"
        verb="discarded"
        preview={preview}
        run={async (controls) =>
          `Discarded ${plural(await group.discard({ key, ...controls }), 'message')}.`
        }
      >
        <p>The group will not receive them again. They stay in the stream.</p>
      </LongAction>
    </>
  );
}
