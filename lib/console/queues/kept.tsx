/** The kept messages of a queue, group or exchange, on the page of that source (SPEC DL27). */
import type { VNode } from 'preact';
import type { KeptCount, KeptMessages } from '../../client/connect.ts';
import { keptTotal } from '../../reports/kept.ts';
import { planKept } from '../../reports/plans.ts';
import { count, plural } from '../../reports/units.ts';
import { Action } from '../shared/action.tsx';
import { counted, selectorsOf } from '../shared/counted.tsx';
import { Input } from '../shared/forms.tsx';
import { currentQuery } from '../shared/location.ts';
import { useSelection } from '../shared/scope.ts';
import { permits } from '../shared/session.ts';
import { Letters, type SourceKind, useLetters } from './letters.tsx';
import { redriveControls, redrivenText } from './redrive.tsx';

interface Props {
  readonly kind: SourceKind;
  /** The name of the queue, stream, super stream or exchange. */
  readonly source: string;
  readonly group?: string;
  readonly kept: KeptMessages;
  /** From the source's description. */
  readonly counts: readonly KeptCount[];
}

export function Kept({ kind, source, group, kept, counts }: Props): VNode {
  const loaded = useLetters({ queues: counts.map(({ queue }) => queue), group }, counts);
  // An action cannot select by text, and so would take more than a search shows.
  const hasActions = loaded.data?.letters[0] && !currentQuery()['text'];
  return (
    <Letters
      title="Kept messages"
      kind={kind}
      loaded={loaded}
      tools={hasActions && <KeptActions kind={kind} source={source} kept={kept} />}
    >
      No destination took these messages, so they stay until you redrive or discard them.{' '}
      {kind === 'group' ? `The groups of ${source} keep` : `This ${kind} keeps`}{' '}
      {count(keptTotal(counts))} in all.
    </Letters>
  );
}

function KeptActions({ kind, source, kept }: Omit<Props, 'counts'>): VNode {
  const fixed = useSelection();
  const keyInput = fixed.key === undefined && (
    <Input label="Only with this key" name="key" placeholder="Any key" />
  );
  const noun = 'kept message';
  const mayTake = permits.may('read', source);
  return (
    <div class="row">
      <Action
        label="Redrive kept"
        tone="primary"
        title="Redrive the kept messages?"
        isAllowed={mayTake && (permits.may('write') || permits.may('configure', source))}
        verb="moved"
        preview={async (values, signal) => {
          const [selection, { to }] = [{ ...selectorsOf(values), ...fixed }, values];
          return counted(await planKept(kept, selection, { signal }), {
            verb: 'redrive',
            noun,
            selection,
            run: async (options) =>
              redrivenText(
                await kept.redrive({
                  ...selection,
                  ...(to && { to }),
                  ...options,
                  ...redriveControls(options),
                }),
              ),
          });
        }}
      >
        {keyInput}
        <Input
          label="To this queue"
          name="to"
          required={kind === 'exchange'}
          placeholder={kind === 'exchange' ? '' : `Back to this ${kind}`}
        />
      </Action>
      <Action
        label="Discard kept"
        tone="danger"
        title="Discard the kept messages?"
        isAllowed={mayTake}
        verb="discarded"
        preview={async (values, signal) => {
          const selection = { ...selectorsOf(values), ...fixed };
          return counted(await planKept(kept, selection, { signal }), {
            verb: 'discard',
            noun,
            selection,
            run: async (options) =>
              `Discarded ${plural(await kept.discard({ ...selection, ...options }), 'message')}.`,
          });
        }}
      >
        <p>This permanently drops them.</p>
        {keyInput}
      </Action>
    </div>
  );
}
