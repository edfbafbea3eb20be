/** The push target of a group or queue: its state, its last error and its settings. */
import type { VNode } from 'preact';
import type { Push, PushInfo } from '../../client/connect.ts';
import { count, plural } from '../../health/units.ts';
import { time } from '../shared/format.ts';
import { Action } from '../shared/forms.tsx';
import { Await, Badge, Card, Fields } from '../shared/layout.tsx';
import { usePoll } from '../shared/polling.ts';

const TONES = { idle: 'good', running: 'good', paused: 'warn', unavailable: 'bad' } as const;

export function PushCard({ push }: { push: Push }): VNode {
  const loaded = usePoll(() => push.describe());
  return (
    <Card title="Push" tools={loaded.data && <Controls push={push} info={loaded.data} />}>
      <Await value={loaded}>{(info) => <Fields values={fieldsOf(info)} />}</Await>
    </Card>
  );
}

function fieldsOf({ status: { retry_at, last_error: error }, rate, ...info }: PushInfo): object {
  return {
    Function: info.function ?? undefined,
    // The query can be a credential.
    URL: info.url?.replace(/\?.*/, '?…'),
    'Last error': error && `${error.code} at ${time(error.at)}`,
    'Next attempt': retry_at === null ? undefined : time(retry_at),
    Format: `${info.format}, ${info.batch_size > 1 ? 'up to ' : ''}${plural(info.batch_size, 'message')} per call`,
    Concurrency: count(info.concurrency),
    Rate: rate ? `${plural(rate.calls, 'call')} per ${rate.per}` : undefined,
    Timeout: info.timeout,
  };
}

function Controls({ push, info: { status } }: { push: Push; info: PushInfo }): VNode {
  const { state } = status;
  const resume = async (confirmation: string) => {
    await push.resume();
    return confirmation;
  };
  return (
    <>
      <Badge tone={TONES[state]}>{state}</Badge>
      {state === 'unavailable' && (
        <Action label="Retry now" title="Call the target now?" run={() => resume('Retrying.')}>
          <p>This ends the backoff. If the target is still unavailable, a new one begins.</p>
        </Action>
      )}
      {state === 'paused' ? (
        <Action
          key="resume"
          label="Resume"
          tone="primary"
          title="Resume the calls?"
          run={() => resume('Resumed.')}
        >
          <p>The target gets the messages that have accumulated.</p>
        </Action>
      ) : (
        <Action
          key="pause"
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
