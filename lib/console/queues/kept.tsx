/** The kept messages of a queue, group or exchange, on the page of that source (SPEC DL27). */
import type { VNode } from 'preact';
import type { KeptCount, KeptMessages } from '../../client/connect.ts';
import { causeText } from '../../reports/diagnosis.ts';
import { keptFailureOf } from '../../reports/kept.ts';
import { planKept } from '../../reports/plans.ts';
import { count, keyText, plural } from '../../reports/units.ts';
import { Action } from '../shared/action.tsx';
import { counted, selectorsOf } from '../shared/counted.tsx';
import { time } from '../shared/format.ts';
import { Input } from '../shared/forms.tsx';
import { Await, Card, Table } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { usePoll } from '../shared/polling.ts';
import { permits } from '../shared/session.ts';
import { redriveControls, redrivenText } from './redrive.tsx';

interface Props {
  readonly kind: 'queue' | 'group' | 'exchange';
  /** The name of the queue, stream, super stream or exchange. */
  readonly source: string;
  readonly kept: KeptMessages;
  /** From the source's description. */
  readonly counts: readonly KeptCount[];
}

const ROWS_MAX = 10;

/** Reads the messages again only when their number changes. */
export function Kept({ kind, source, kept, counts }: Props): VNode {
  const loaded = usePoll(() => Array.fromAsync(kept.list({ limit: ROWS_MAX })), [counts], 0);
  const rows = (messages: NonNullable<typeof loaded.data>) =>
    messages.map((message) => ({ ...keptFailureOf(message, kind), key: message.key }));
  return (
    <Card
      title="Kept messages"
      tools={loaded.data?.[0] && <KeptActions kind={kind} source={source} kept={kept} />}
    >
      <p>
        No destination took these messages, so they stay until you redrive or discard them.
        {counts.map(({ queue, messages }) => (
          <span key={queue}>
            {' '}
            <a href={href(['queues', queue, 'messages'])}>{queue}</a> has {count(messages)}
            {kind === 'group' && ', of all groups'}.
          </span>
        ))}
      </p>
      <Await value={loaded}>
        {(messages) => (
          <Table
            rows={rows(messages)}
            id={(one) => `${one.source} ${one.offset} ${one.failed_at}`}
            empty={`This ${kind} has none.`}
            columns={[
              ['Offset', ({ offset }) => `${offset}`, 'number'],
              ['Kept', ({ failed_at: at }) => time(at), 'number'],
              ['Key', ({ key }) => keyText(key ?? null)],
              ['Cause', causeText],
            ]}
          />
        )}
      </Await>
    </Card>
  );
}

function KeptActions({ kind, source, kept }: Omit<Props, 'counts'>): VNode {
  const keyInput = <Input label="Only with this key" name="key" placeholder="Any key" />;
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
          const [selection, { to }] = [selectorsOf(values), values];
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
          const selection = selectorsOf(values);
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
