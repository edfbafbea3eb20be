/** Cancels the delayed messages that the page's filter selects. */
import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { CancelledDelayed, DelayedSelection } from '../../client/connect.ts';
import { delayedFigure } from '../../health/delayed.ts';
import { count, plural } from '../../health/units.ts';
import { useLook } from '../shared/delayed-look.tsx';
import { Action } from '../shared/forms.tsx';
import { client } from '../shared/session.ts';

interface Props {
  selection: DelayedSelection;
  /** The selection's times, as the filter shows them. */
  times: string;
  disabled: boolean;
}

export function CancelSelection({ selection, times, disabled }: Props): VNode | null {
  const { stream, queue, exchange, superStream, ...ranges } = selection;
  const name = stream ?? queue ?? exchange ?? superStream;
  // It outlasts a failure, so that the next attempt continues the same run.
  const [progress, setProgress] = useState<CancelledDelayed>();
  if (name === undefined) return null;
  const isAll = Object.keys(ranges).length === 0;
  const run = async (): Promise<string> => {
    const extent = progress ? { acceptedUntil: progress.accepted_until } : { all: isAll };
    const totals = await client.delayed.cancelMany({
      ...selection,
      ...extent,
      onProgress: setProgress,
    });
    setProgress(undefined);
    return `Cancelled ${plural(totals.cancelled, progress ? 'more message' : 'message')}; ${count(totals.delivering)} already being delivered.`;
  };
  return (
    <Action
      label="Cancel all selected"
      tone="danger"
      title={`Cancel ${isAll ? 'all' : 'the selected'} delayed messages of ${name}?`}
      run={run}
      disabled={disabled}
    >
      {times && <p>{times}</p>}
      <Preview selection={selection} />
      {progress && (
        <p>
          {count(progress.cancelled)} cancelled so far. This run spares messages that were accepted
          after it began.
        </p>
      )}
    </Action>
  );
}

function Preview({ selection }: { selection: DelayedSelection }): VNode {
  const look = useLook(selection);
  return (
    <p>
      This permanently deletes the selected messages on every page (
      {look ? delayedFigure(look) : '…'}). Their idempotency keys remain, so publish a correction
      with new keys.
    </p>
  );
}
