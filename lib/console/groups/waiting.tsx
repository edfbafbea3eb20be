/** The messages of a group or queue that wait for a backoff or delay, and the retry that makes them due now. */
import type { VNode } from 'preact';
import type { Group, Retried } from '../../client/connect.ts';
import { retryText } from '../../reports/retry-text.ts';
import { keyText } from '../../reports/units.ts';
import { Action, type Controls } from '../shared/action.tsx';
import { noticeParts } from '../shared/format.ts';
import { NoticeText } from '../shared/key-link.tsx';
import { useFollow } from '../shared/polling.ts';
import { useMayRepair, useSelection } from '../shared/scope.ts';
import { ErrorTable } from './error-types.tsx';

type Source = Pick<Group, 'errors' | 'retry'>;

const HOW_TO_END_A_PAUSE = 'open that key and press Retry now';

export function WaitingTypes({ source }: { source: Source }): VNode {
  const selection = useSelection();
  const counts = useFollow((signal) => source.errors({ ...selection, waiting: true, signal }));
  const retry = (errorType: string) => <RetryNow source={source} errorType={errorType} />;
  return (
    <ErrorTable
      kind="waiting"
      source={source}
      counts={counts}
      action={useMayRepair() ? retry : undefined}
    />
  );
}

interface RetryProps {
  readonly source: Source;
  readonly errorType?: string;
  readonly isMain?: boolean;
}

function pausedKeys({ still_paused: paused }: Retried): string[] {
  return paused?.keys.map(({ key }) => key) ?? [];
}

function outcomeOf(total: Retried): string {
  return noticeParts(retryText(total, false, HOW_TO_END_A_PAUSE), pausedKeys(total)).join('');
}

export function RetryNow({ source, errorType, isMain }: RetryProps): VNode {
  const selection = { ...useSelection(), ...(errorType !== undefined && { errorType }) };
  const ofKey = selection.key === undefined ? '' : ` of ${keyText(selection.key)}`;
  const run = async (_: unknown, { signal, onProgress }: Controls): Promise<string> => {
    const report = (sofar: Retried): void => onProgress(sofar.retried, outcomeOf(sofar));
    return outcomeOf(await source.retry({ ...selection, signal, onProgress: report }));
  };
  return (
    <Action
      isAllowed={useMayRepair()}
      label={errorType === undefined ? 'Retry now' : 'Retry these now'}
      title={`Retry the waiting messages${ofKey}${errorType === undefined ? '' : ' with this error'} now?`}
      tone={isMain ? 'primary' : undefined}
      verb="made due"
      preview={async (_, signal) => {
        const total = await source.retry({ ...selection, dryRun: true, signal });
        const content = (
          <p class={total.last_attempt > 0 || total.still_paused ? 'notice warn' : ''}>
            <NoticeText
              text={retryText(total, true, HOW_TO_END_A_PAUSE)}
              keys={pausedKeys(total)}
            />
          </p>
        );
        const { retried, last_attempt: last, pause_ended: pause, target_wait_ended: wait } = total;
        if (retried === 0 && !pause && !wait) return { content, run: undefined };
        return { content, run, extent: { retried, last } };
      }}
    >
      {errorType && (
        <p>
          <code>{errorType}</code>
        </p>
      )}
      <p>They keep their attempts.</p>
    </Action>
  );
}
