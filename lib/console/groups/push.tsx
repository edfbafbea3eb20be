/** The push target of a group or queue: its state, its last error and its settings. */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Push, PushInfo } from '../../client/connect.ts';
import { errorText, failingKeysText, refusedMessage } from '../../reports/diagnosis.ts';
import { count, plural } from '../../reports/units.ts';
import { Delete, Editor } from '../editing/editor.tsx';
import { confirmation, newTarget, targetEdit } from '../editing/edits.ts';
import { Action } from '../shared/action.tsx';
import { time } from '../shared/format.ts';
import { NoticeText } from '../shared/key-link.tsx';
import { Await, Badge, Card, Fields } from '../shared/layout.tsx';
import { usePoll } from '../shared/polling.ts';
import { permits } from '../shared/session.ts';

const TONES = { idle: 'good', running: 'good', paused: 'warn', unavailable: 'bad' } as const;

const EDITOR = { title: 'Push target', main: ['url', 'function', 'concurrency', 'timeout'] };
const PATH = 'queues/{queue}/push';

export function PushCard({
  push,
  owner,
  workers,
  isSet,
  isHeld = false,
}: {
  push: Push;
  /** The name of the queue, stream or super stream. */
  owner: string;
  workers: number;
  isSet: boolean;
  isHeld?: boolean;
}): VNode {
  const loaded = usePoll<PushInfo | null>(async () => (isSet ? push.describe() : null), [isSet]);
  const [secret, setSecret] = useState<string>();
  const saved = ({ secrets, backlog }: PushInfo) => {
    setSecret(secrets?.[0]);
    return confirmation('Saved the target', { backlog });
  };
  const isAllowed =
    permits.may('configure', owner) && permits.may('read', owner) && permits.may('push');
  const { data: target } = loaded;
  const tools = target ? (
    <>
      <State info={target} isHeld={isHeld} />
      <Controls push={push} info={target} isAllowed={isAllowed} />
      <Editor
        {...EDITOR}
        label="Edit target"
        operation={`patch ${PATH}`}
        omit={['paused']}
        isAllowed={isAllowed}
        edit={targetEdit(push, target, saved)}
      />
      <Delete label="Delete target" name="the target" resource={push} isAllowed={isAllowed}>
        Calls stop. The messages stay, and workers can receive them.
      </Delete>
    </>
  ) : (
    !isSet && (
      <Editor
        {...EDITOR}
        label="Add target"
        isAllowed={isAllowed}
        note={
          workers > 0 &&
          `This has ${plural(workers, 'connected worker')}. With a target, workers get no more messages.`
        }
        operation={`put ${PATH}`}
        edit={newTarget(push, saved)}
      />
    )
  );
  return (
    <Card title="Push" tools={tools}>
      {isSet && secret && (
        <p class="notice warn">
          The signing secret is shown only now: <code>{secret}</code>
        </p>
      )}
      {isSet ? (
        <Await value={loaded}>{(info) => info && <Fields values={fieldsOf(info)} />}</Await>
      ) : (
        <p class="muted">
          Workers receive the messages. With a target, Varve calls a URL or function instead.
        </p>
      )}
    </Card>
  );
}

function fieldsOf({
  status: { retry_at, last_error: error, failing_keys: keys, refused_messages: refused },
  rate,
  ...info
}: PushInfo): object {
  return {
    Function: info.function ?? undefined,
    // The query can be a credential.
    URL: info.url?.replace(/\?.*/, '?…'),
    'Last error': error && `${error.code} at ${time(error.at)}`,
    'The target said': errorText(error?.error),
    'Failing keys': keys && (
      <NoticeText text={failingKeysText(keys, time)} keys={keys.map(({ key }) => key)} />
    ),
    'Refused messages': refused?.map(refusedMessage).join(', '),
    'Next attempt': retry_at === null ? undefined : time(retry_at),
    Format: `${info.format}, ${batchSizeText(info.batch_size)}`,
    Concurrency: count(info.concurrency),
    Rate: rate ? `${plural(rate.calls, 'call')} per ${rate.per}` : undefined,
    Timeout: info.timeout,
    Headers: info.has_headers ? 'Set, and hidden' : undefined,
  };
}

function State({ info: { status }, isHeld }: { info: PushInfo; isHeld: boolean }): VNode {
  const tone = TONES[status.state];
  if (tone === 'good' && isHeld) return <Badge tone="bad">held</Badge>;
  const isFailing = status.failing_since !== undefined || status.failing_keys !== undefined;
  if (tone === 'good' && isFailing) return <Badge tone="warn">failing</Badge>;
  return <Badge tone={tone}>{status.state}</Badge>;
}

function Controls({
  push,
  info: { status },
  isAllowed,
}: {
  push: Push;
  info: PushInfo;
  isAllowed: boolean;
}): VNode {
  const { state, failing_keys: keys = [] } = status;
  const hasProbedKey = state !== 'paused' && keys.some(({ probed }) => probed);
  const resume = async (text: string) => {
    await push.resume();
    return text;
  };
  return (
    <>
      {(state === 'unavailable' || hasProbedKey) && (
        <Action
          isAllowed={isAllowed}
          label="Retry now"
          title="Call the target now?"
          run={() => resume('Retrying.')}
        >
          <p>This ends the backoff. If the calls still fail, a new one begins.</p>
        </Action>
      )}
      {state === 'paused' ? (
        <Action
          isAllowed={isAllowed}
          label="Resume"
          tone="primary"
          title="Resume the calls?"
          run={() => resume('Resumed.')}
        >
          <p>The target gets the messages that have accumulated.</p>
        </Action>
      ) : (
        <Action
          isAllowed={isAllowed}
          label="Pause"
          title="Pause the calls?"
          run={async () => {
            await push.pause();
            return 'Paused.';
          }}
        >
          <p>
            Open calls finish. Messages accumulate until you resume, subject to their limits and
            expiry.
          </p>
        </Action>
      )}
    </>
  );
}

function batchSizeText(size: number | null): string {
  if (size === null) return 'automatic batch size';
  return `${size > 1 ? 'up to ' : ''}${plural(size, 'message')} per call`;
}
