/** Cancels the delayed messages that the page's filter selects. */
import type { VNode } from 'preact';
import type { DelayedSelection } from '../../client/connect.ts';
import { delayedFigure } from '../../reports/delayed.ts';
import { count, plural } from '../../reports/units.ts';
import { Action, type Previewed } from '../shared/action.tsx';
import { nothingToDo } from '../shared/counted.tsx';
import { client, permits } from '../shared/session.ts';

interface Props {
  selection: DelayedSelection;
  /** The selection's times, as the filter shows them. */
  times: string;
  disabled: boolean;
}

export function CancelSelection({ selection, times, disabled }: Props): VNode | null {
  const { stream, queue, exchange, superStream, ...ranges } = selection;
  const name = stream ?? queue ?? exchange ?? superStream;
  if (name === undefined) return null;
  const isAll = Object.keys(ranges).length === 0;
  const preview = async (): Promise<Previewed> => {
    const dry = await client.delayed.cancelMany({ ...selection, all: isAll, dryRun: true });
    const bounded = { ...selection, acceptedUntil: dry.accepted_until };
    const look = await client.delayed.look(bounded);
    if (look.complete && look.count === 0) return nothingToDo('No delayed message is selected.');
    return {
      async recount() {
        const now = await client.delayed.look(bounded);
        return look.complete && now.count > look.count ? 'the selection has grown' : undefined;
      },
      content: (
        <p>
          This permanently deletes the selected messages on every page ({delayedFigure(look)}), and
          spares those that are accepted later. Their idempotency keys remain, so publish a
          correction with new keys.
        </p>
      ),
      async run(_, { signal, onProgress }) {
        const totals = await client.delayed.cancelMany({
          ...bounded,
          signal,
          onProgress: ({ cancelled }) => onProgress(cancelled),
        });
        return `Cancelled ${plural(totals.cancelled, 'message')}; ${count(totals.delivering)} already being delivered.`;
      },
    };
  };
  return (
    <Action
      label="Cancel all selected"
      tone="danger"
      title={`Cancel ${isAll ? 'all' : 'the selected'} delayed messages of ${name}?`}
      isAllowed={
        permits.may('configure', name) || (permits.may('read', name) && permits.may('write', name))
      }
      verb="cancelled"
      preview={preview}
      disabled={disabled}
    >
      {times && <p>{times}</p>}
    </Action>
  );
}
