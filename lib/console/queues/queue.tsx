/** One queue: its counts, its next messages and its settings. */

import type { VNode } from 'preact';
import { useRef } from 'preact/hooks';
import { mqttRoleOf } from '../../reports/diagnosis.ts';
import { isKeepingQueue, keptTotal, loadKeptOwner } from '../../reports/kept.ts';
import { effectiveValues, queueRetriesText } from '../../reports/setting-text.ts';
import { deadCount } from '../../reports/source-state.ts';
import { bytes, count, duration } from '../../reports/units.ts';
import { Edit } from '../editing/resources.tsx';
import { DeadLetters } from '../groups/dead-letters.tsx';
import { PushCard } from '../groups/push.tsx';
import { TopKeys } from '../groups/top-keys.tsx';
import { RetryNow, WaitingTypes } from '../groups/waiting.tsx';
import { Advice, Findings } from '../health/findings.tsx';
import { Plots } from '../health/plots.tsx';
import { totalOf } from '../keys/key-page.tsx';
import { PageLink } from '../shared/access.tsx';
import { ReasonInput } from '../shared/counted.tsx';
import { DelayedSummary } from '../shared/delayed-look.tsx';
import { PublishTo, Removal } from '../shared/destination-actions.tsx';
import { Input } from '../shared/forms.tsx';
import { Await, Fields, Heading, Tabs } from '../shared/layout.tsx';
import { currentQuery, href } from '../shared/location.ts';
import { Activity, useFollow, usePoll } from '../shared/polling.ts';
import { client, permits } from '../shared/session.ts';
import { EffectiveSettings } from '../shared/settings.tsx';
import { OutsideQueue } from './outside.tsx';
import { Peek, QueueSearch } from './peek.tsx';
import { activityOf, hasFailures, loadQueue, type QueueStatus } from './queue-status.ts';
import { RedriveLetters } from './redrive.tsx';

export function QueueView({
  name,
  tab: requested,
}: {
  name: string;
  tab: string | undefined;
}): VNode {
  const loaded = usePoll(() => loadQueue(name));
  // Chosen once, so that the page stays when the last dead letter leaves.
  const initial = useRef<string>(null);
  if (loaded.data) initial.current ??= initialTab(loaded.data);
  const tab = requested ?? initial.current ?? 'status';
  const link = (to: string) => href(['queues', name, to]);
  return (
    <>
      <Heading kind={kindOf(loaded.data)} title={name}>
        {loaded.data && <Actions {...loaded.data} />}
      </Heading>
      <Await value={loaded}>
        {({ info, samples, verdict, deadLetters }) => (
          <Activity.Provider value={activityOf(info)}>
            <Advice findings={verdict.findings} />
            <Fields
              style="stats"
              values={{
                Ready: count(info.ready),
                Retrying: count(info.retrying),
                'In flight': count(info.unacknowledged),
                Members: count(info.members),
                Dead: deadCount(verdict),
                'Dead-lettering': count(info.dead_lettering),
                Dropped: count(info.dropped),
                'Oldest unsettled': info.depth === 0 ? '–' : duration(info.oldest_age_ms),
                Retained: bytes(info.retained_bytes),
              }}
            />
            {isKeepingQueue(name) ? (
              <KeptFor name={name} />
            ) : (
              <DelayedSummary kind="queue" name={name} />
            )}
            <DeadLetters
              kind="queue"
              settings={effectiveValues(info.effective_settings)}
              counted={deadLetters}
            />
            <QueueSearch name={name} />
            <OutsideQueue info={info} counted={deadLetters} />
            {hasFailures(info) && <WaitingTypes source={client.queue(name)} />}
            <Tabs
              label="Queue"
              current={link(tab)}
              links={{ Status: link('status'), Messages: link('messages') }}
            />
            {tab === 'messages' ? (
              <Peek info={info} />
            ) : (
              <>
                {info.top_keys && (
                  <TopKeys
                    keys={info.top_keys}
                    settings={effectiveValues(info.effective_settings)}
                  />
                )}
                <Plots kind="queues" samples={samples} />
                {!mqttRoleOf(info) && (
                  <PushCard
                    push={client.queue(name).push}
                    owner={name}
                    workers={info.members}
                    isSet={info.push !== undefined}
                  />
                )}
                <EffectiveSettings
                  settings={info.effective_settings}
                  retries={queueRetriesText(
                    effectiveValues(info.effective_settings),
                    info.push !== undefined,
                  )}
                >
                  <Edit kind="queue" name={name} settings={info.settings} />
                </EffectiveSettings>
                <Removal kind="queue" name={name} />
              </>
            )}
          </Activity.Provider>
        )}
      </Await>
    </>
  );
}

/** Leads from a keeping queue to its source. */
function KeptFor({ name }: { name: string }): VNode | null {
  const { data: owner } = usePoll(() => loadKeptOwner(client, name), [name], 0);
  if (owner === undefined) return null;
  return (
    <p>
      This queue holds the kept messages of the {owner.kind}{' '}
      <PageLink path={[`${owner.kind}s`, owner.name]} />.
    </p>
  );
}

function initialTab({ isDeadLetterQueue, info }: QueueStatus): string {
  return isDeadLetterQueue && info.ready > 0 ? 'messages' : 'status';
}

function kindOf(status: QueueStatus | undefined): string {
  const role = status && mqttRoleOf(status.info);
  if (role) return role;
  return status?.isDeadLetterQueue ? 'Dead-letter queue' : 'Queue';
}

/** The main button is the one that repairs the queue, if it needs a repair. */
function Actions({ info, verdict, isDeadLetterQueue }: QueueStatus): VNode {
  const { name, type } = info;
  // A queue with workers can hold dead letters too. Counting them is no use of the queue.
  const { data: hasLetters } = useFollow(
    async (signal) => {
      if (isDeadLetterQueue || info.ready === 0 || !permits.may('read', name)) return false;
      return totalOf(await client.queue(name).errors({ signal })) > keptTotal(info.kept);
    },
    [],
    info.ready > 0,
  );
  const isFailing = info.retrying > 0 || info.push?.state === 'unavailable';
  return (
    <>
      <Findings findings={verdict.findings} />
      {isFailing && <RetryNow source={client.queue(name)} isMain />}
      {info.ready > 0 && type !== 'mqtt' && (isDeadLetterQueue || hasLetters) && (
        <Redrive name={name} isMain={isDeadLetterQueue && !isFailing} />
      )}
      {!isKeepingQueue(name) && (
        <PublishTo kind="queue" name={name} type={type} isMain={!isFailing && !isDeadLetterQueue} />
      )}
    </>
  );
}

function Redrive({ name, isMain }: { name: string; isMain: boolean }): VNode {
  const { text } = currentQuery();
  // The text of a search is the first choice for the key, if a message has it as its key.
  const { data: key = '' } = usePoll(
    async (signal) => text && (await client.queue(name).get({ key: text, signal }))[0]?.key,
    [text],
    0,
  );
  return (
    <RedriveLetters
      name={name}
      label="Redrive"
      title={`Redrive the dead letters in ${name}?`}
      hasDestination={permits.may('write') || permits.may('configure')}
      isMain={isMain}
    >
      <p>Dead letters leave this queue and are delivered again.</p>
      <Input label="Only with this key" name="key" initial={key} placeholder="Any key" />
      <ReasonInput />
      <Input label="To this queue" name="to" placeholder="The queue that each died in" />
      <Input
        label="Dead letters of groups"
        name="groups"
        initial="return"
        choices={['skip', 'return']}
        hint="A returned message reaches only the group that it died in, and needs configure on its stream."
      />
    </RedriveLetters>
  );
}
