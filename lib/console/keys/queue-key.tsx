/** One key in a queue: its pause, errors and messages, with the actions that affect no other key. */
import type { VNode } from 'preact';
import type { DeliveredMessage } from '../../client/connect.ts';
import { discardText } from '../../health/discard-text.ts';
import { effectiveValues } from '../../health/setting-text.ts';
import { keyText, plural } from '../../health/units.ts';
import { RetryNow, WaitingTypes } from '../groups/waiting.tsx';
import {
  hasGroupLetters,
  lastDeaths,
  PeekedMessages,
  redrive,
  useMayReturn,
  usePeek,
} from '../queues/peek.tsx';
import { Await } from '../shared/layout.tsx';
import { LongAction } from '../shared/long-action.tsx';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { KeyHeading, KeyState, totalOf } from './key-page.tsx';

interface Props {
  readonly name: string;
  readonly messageKey: string;
}

export function QueueKeyView({ name, messageKey }: Props): VNode {
  const queue = client.queue(name);
  const loaded = usePoll(() => queue.describe());
  const peeked = usePeek(name);
  const letters = peeked.data?.found ?? [];
  const hasLetters = lastDeaths(letters).length > 0;
  return (
    <>
      <KeyHeading>
        {loaded.data && (
          <>
            {hasLetters && <Redrive name={name} messageKey={messageKey} letters={letters} />}
            <RetryNow source={queue} isMain={peeked.data !== undefined && !hasLetters} />
            <Discard name={name} messageKey={messageKey} />
          </>
        )}
      </KeyHeading>
      <Await value={loaded}>
        {(info) => (
          <>
            <KeyState
              source={queue}
              info={info}
              settings={effectiveValues(info.effective_settings)}
            />
            {info.retrying > 0 && <WaitingTypes source={queue} />}
            <PeekedMessages info={info} loaded={peeked} />
          </>
        )}
      </Await>
    </>
  );
}

function Redrive({
  name,
  messageKey: key,
  letters,
}: Props & { readonly letters: readonly DeliveredMessage[] }): VNode | null {
  if (!useMayReturn(letters)) return null;
  return (
    <LongAction
      label="Redrive"
      title={`Redrive the dead letters of ${keyText(key)}?`}
      tone="primary"
      verb="moved"
      preview={async (signal) => {
        const total = totalOf(await client.queue(name).errors({ key, signal }));
        return <p>The key has {plural(total, 'dead letter')} here.</p>;
      }}
      run={({ signal, onProgress }) =>
        redrive(name, {
          key,
          groups: hasGroupLetters(letters),
          onProgress({ redriven }) {
            onProgress(redriven);
            signal.throwIfAborted();
          },
        })
      }
    >
      <p>Each returns to the queue or group that it died in, also if the list does not show it.</p>
    </LongAction>
  );
}

function Discard({ name, messageKey: key }: Props): VNode {
  const queue = client.queue(name);
  return (
    <LongAction
      label="Discard"
      title={`Discard the waiting messages of ${keyText(key)}?`}
      tone="danger"
      verb="discarded"
      preview={async (signal) => (
        <p class="notice warn">
          {discardText(await queue.discard({ key, dryRun: true, signal }), key, true)}
        </p>
      )}
      run={async (controls) => discardText(await queue.discard({ key, ...controls }), key, false)}
    >
      <p>They are deleted without being dead-lettered, also if the list does not show them.</p>
    </LongAction>
  );
}
