/** One queue: its counts, its next messages and its settings. */
import type { VNode } from 'preact';
import { bytes, count, duration, plural } from '../../health/units.ts';
import { PushCard } from '../groups/push.tsx';
import { Findings } from '../health/findings.tsx';
import { Plots } from '../health/plots.tsx';
import { DestinationActions } from '../shared/destination-actions.tsx';
import { Action, Input } from '../shared/forms.tsx';
import { Await, Card, Fields, Heading, Tabs } from '../shared/layout.tsx';
import { currentQuery, href, withQuery } from '../shared/location.ts';
import { MessageContent } from '../shared/message.tsx';
import { PAGE_SIZE } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { EffectiveSettings } from '../shared/settings.tsx';
import { MessageTable } from '../streams/messages.tsx';
import { loadQueue } from './queue-status.ts';

export function QueueView({
  name,
  tab = 'status',
}: {
  name: string;
  tab: string | undefined;
}): VNode {
  const loaded = usePoll(() => loadQueue(name));
  const link = (to: string) => href(['queues', name, to]);
  return (
    <>
      <Heading kind="Queue" title={name}>
        {loaded.data && (
          <>
            <Findings findings={loaded.data.findings} />
            {loaded.data.info.ready > 0 && <Redrive name={name} />}
            <DestinationActions kind="queue" name={name} />
          </>
        )}
      </Heading>
      <Await value={loaded}>
        {({ info, samples }) => (
          <>
            <Fields
              style="stats"
              values={{
                Ready: count(info.ready),
                Retrying: count(info.retrying),
                'In flight': count(info.unacknowledged),
                Members: count(info.members),
                'Dead-lettering': count(info.dead_lettering),
                Dropped: count(info.dropped),
                'Oldest unsettled': info.depth === 0 ? '–' : duration(info.oldest_age_ms),
                Retained: bytes(info.retained_bytes),
              }}
            />
            <Tabs
              label="Queue"
              current={link(tab)}
              links={{ Status: link('status'), Messages: link('messages') }}
            />
            {tab === 'messages' ? (
              <Peek name={name} />
            ) : (
              <>
                {info.push && <PushCard push={client.queue(name).push} />}
                <Plots kind="queues" samples={samples} />
                <EffectiveSettings settings={info.effective_settings} />
              </>
            )}
          </>
        )}
      </Await>
    </>
  );
}

function Redrive({ name }: { name: string }): VNode {
  return (
    <Action
      label="Redrive"
      title={`Redrive the dead letters in ${name}?`}
      run={async ({ reason, to }) => {
        const { redriven, skipped } = await client
          .queue(name)
          .redrive({ ...(reason && { reason }), ...(to && { to }) });
        const left = skipped > 0 ? ` Left ${count(skipped)} without a queue to return to.` : '';
        return `Moved ${plural(redriven, 'message')}.${left}`;
      }}
    >
      <p>Waiting messages leave this queue and are delivered again.</p>
      <Input label="Only with this reason" name="reason" placeholder="Any reason" />
      <Input label="To this queue" name="to" placeholder="The queue that each died in" />
    </Action>
  );
}

/** Does not poll, because each peek postpones the queue's expiry (SPEC Q7). */
function Peek({ name }: { name: string }): VNode {
  const loaded = usePoll(() => client.queue(name).get({ max: PAGE_SIZE, mode: 'peek' }), [], 0);
  const selected = loaded.data?.find(({ offset }) => String(offset) === currentQuery()['at']);
  return (
    <div class="split">
      <Card
        title="Next messages"
        tools={<span class="muted">A snapshot. They stay in the queue.</span>}
      >
        <Await value={loaded}>
          {(messages) => <MessageTable messages={messages} empty="No messages are waiting." />}
        </Await>
      </Card>
      {selected && (
        <Card
          title={`Message ${selected.offset}`}
          tools={<a href={withQuery({ at: '' })}>Close</a>}
        >
          <MessageContent message={selected} />
        </Card>
      )}
    </div>
  );
}
