/** One key in a queue: its pause, errors and messages, with the actions that affect no other key. */
import type { VNode } from 'preact';
import { discardText } from '../../reports/discard-text.ts';
import { planWaiting } from '../../reports/plans.ts';
import { effectiveValues } from '../../reports/setting-text.ts';
import { keyText } from '../../reports/units.ts';
import { RetryNow, WaitingTypes } from '../groups/waiting.tsx';
import { OutsideQueue } from '../queues/outside.tsx';
import { PeekedMessages, usePeek } from '../queues/peek.tsx';
import { activityOf, hasFailures } from '../queues/queue-status.ts';
import { lastDeaths, mayReturn, RedriveLetters } from '../queues/redrive.tsx';
import { Action } from '../shared/action.tsx';
import { counted } from '../shared/counted.tsx';
import { Await } from '../shared/layout.tsx';
import { Activity, usePoll } from '../shared/polling.ts';
import { client, permits } from '../shared/session.ts';
import { KeyHeading, KeyState } from './key-page.tsx';

interface Props {
  readonly name: string;
  readonly messageKey: string;
}

export function QueueKeyView({ name, messageKey }: Props): VNode {
  const queue = client.queue(name);
  const loaded = usePoll(() => queue.describe());
  const peeked = usePeek(name, loaded.data);
  const letters = peeked.data?.found ?? [];
  const hasLetters = lastDeaths(letters).length > 0;
  return (
    <>
      <KeyHeading>
        {loaded.data && (
          <>
            {hasLetters && (
              <RedriveLetters
                name={name}
                label="Redrive"
                title={`Redrive the dead letters of ${keyText(messageKey)}?`}
                hasDestination={mayReturn(letters)}
                isMain
              >
                <p>
                  Each returns to the queue or group that it died in, also if the list does not show
                  it.
                </p>
              </RedriveLetters>
            )}
            <RetryNow source={queue} isMain={peeked.data !== undefined && !hasLetters} />
            <Discard name={name} messageKey={messageKey} />
          </>
        )}
      </KeyHeading>
      <Await value={loaded}>
        {(info) => (
          <Activity.Provider value={activityOf(info)}>
            <KeyState
              source={queue}
              info={info}
              settings={effectiveValues(info.effective_settings)}
            />
            <OutsideQueue info={info} />
            {hasFailures(info) && <WaitingTypes source={queue} />}
            <PeekedMessages info={info} loaded={peeked} />
          </Activity.Provider>
        )}
      </Await>
    </>
  );
}

function Discard({ name, messageKey: key }: Props): VNode {
  const queue = client.queue(name);
  return (
    <Action
      label="Discard"
      title={`Discard the waiting messages of ${keyText(key)}?`}
      isAllowed={permits.may('read', name)}
      tone="danger"
      verb="discarded"
      preview={async (_, signal) => {
        const plan = await planWaiting(queue, { key }, { signal });
        return counted(plan, {
          verb: 'discard',
          noun: 'waiting message',
          selection: { key },
          text: discardText(plan.count, key, true),
          run: async (options) => discardText(await queue.discard({ key, ...options }), key, false),
        });
      }}
    >
      <p>They are deleted without being dead-lettered, also if the list does not show them.</p>
    </Action>
  );
}
