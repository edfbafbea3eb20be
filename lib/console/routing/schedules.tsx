/** Reminders and recurring jobs, with their coming times and last outcomes. */

import type { VNode } from 'preact';
import type { ScheduleDescription, ScheduleEntry } from '../../client/connect.ts';
import { optional } from '../../reports/loading.ts';
import { timingText } from '../../reports/units.ts';
import { UNCHANGED } from '../editing/changes.ts';
import { Delete } from '../editing/editor.tsx';
import { confirmation, nameTaken } from '../editing/edits.ts';
import {
  DESTINATION_KINDS,
  declarationOf,
  saveSchedule,
  scheduleTexts,
} from '../editing/schedule-edit.ts';
import { NoneFound } from '../shared/access.tsx';
import { Action } from '../shared/action.tsx';
import { exactBody } from '../shared/exact.ts';
import { parseJson, time } from '../shared/format.ts';
import { Input, type Values } from '../shared/forms.tsx';
import { Await, Badge, Card, Fields, Heading, Table } from '../shared/layout.tsx';
import { currentQuery, href, withQuery } from '../shared/location.ts';
import { Code } from '../shared/message.tsx';
import { Pager, Search, usePage } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { client, permits } from '../shared/session.ts';
import { targetOf } from './delayed.tsx';

const TONES = {
  active: 'good',
  paused: 'warn',
  finished: 'plain',
  destination_missing: 'bad',
  failing: 'bad',
} as const;
const words = (code: string) => code.replace('_', ' ');

export function Schedules(): VNode {
  const { at } = currentQuery();
  const page = usePage(client.schedules);
  return (
    <>
      <Heading title="Schedules">
        <Search />
        <Create />
      </Heading>
      <Await value={page}>
        {({ items, next }) => (
          <div class="card">
            <Table
              rows={items}
              id={({ name }) => name}
              selected={at}
              empty={
                <NoneFound what="schedules">
                  A schedule publishes a message at a set time, or repeatedly.
                </NoneFound>
              }
              columns={[
                ['Name', ({ name }) => <a href={withQuery({ at: name })}>{name}</a>],
                [
                  'Destination',
                  (one) => targetOf(one)[1] && <a href={href(targetOf(one))}>{targetOf(one)[1]}</a>,
                ],
                ['Timing', (one) => <code>{timingText(one)}</code>],
                ['State', ({ state }) => <Badge tone={TONES[state]}>{words(state)}</Badge>],
                ['Next', ({ next: [due] }) => due && time(due), 'nowrap'],
                ['Last', ({ last }) => last && `${words(last.outcome)}, ${time(last.due)}`],
                ['Action', (one) => <Actions entry={one} />, 'number'],
              ]}
            />
            <Pager next={next} />
          </div>
        )}
      </Await>
      {at && <Detail name={at} />}
    </>
  );
}

function Actions({ entry }: { entry: ScheduleEntry }): VNode {
  const { name, paused, state, at } = entry;
  // A damaged schedule has no destination.
  const destination = targetOf(entry)[1] || undefined;
  const isAllowed =
    permits.may('write', destination) && (Boolean(at) || permits.may('configure', destination));
  const schedule = client.schedule(name);
  const label = paused ? 'Resume' : 'Pause';
  const run = async () => {
    await (paused ? schedule.resume() : schedule.pause());
    return `${label}d the schedule.`;
  };
  return (
    <span class="row end tools">
      {state !== 'finished' && (
        <Action isAllowed={isAllowed} label={label} title={`${label} ${name}?`} run={run}>
          <p>A recurring schedule skips the occurrences of a pause.</p>
        </Action>
      )}
      <Action
        isAllowed={isAllowed}
        label="Edit"
        confirm="Save"
        title={`Schedule ${name}`}
        run={(values) => edit(entry, values)}
      >
        <TimingInputs initial={scheduleTexts(entry)} />
      </Action>
      <Delete isAllowed={isAllowed} name={name} resource={schedule} next={withQuery({ at: '' })}>
        Its coming occurrences are not published.
      </Delete>
    </span>
  );
}

function savedText(verb: string, saved: ScheduleEntry): string {
  const [due] = saved.next;
  return confirmation(`${verb} the schedule${due ? `. It is due at ${time(due)}` : ''}`, saved);
}

async function create(values: Values): Promise<string> {
  const { name = '', text = '', contentType = '', routingKey } = values;
  const schedule = client.schedule(name);
  if (await optional(schedule.describe()))
    throw nameTaken('This schedule exists. Choose another name.');
  if (contentType === 'application/json') parseJson('The body', text);
  const created = await schedule.set({
    ...declarationOf(values),
    message: { text, contentType, ...(routingKey && { routingKey }) },
  });
  return savedText('Created', created);
}

async function edit(opened: ScheduleEntry, values: Values): Promise<string> {
  const saved = await saveSchedule(client.schedule(opened.name), opened, values);
  return saved ? savedText('Saved', saved) : UNCHANGED;
}

function TimingInputs({ initial }: { initial: Values }): VNode {
  const { kind, destination, cron, timezone, every, at } = initial;
  return (
    <div class="pair">
      <Input label="Kind" name="kind" initial={kind} choices={DESTINATION_KINDS} required />
      <Input label="Destination" name="destination" initial={destination} required />
      <Input label="Cron" name="cron" initial={cron} hint="Such as 30 2 * * MON-FRI." />
      <Input
        label="Time zone"
        name="timezone"
        initial={timezone}
        hint="For cron. UTC by default."
      />
      <Input label="Or every" name="every" initial={every} hint="Such as 15m." />
      <Input
        label="Or once at"
        name="at"
        initial={at}
        hint="Such as 2030-01-31 09:00, in local time."
      />
    </div>
  );
}

function Create(): VNode {
  return (
    <Action
      label="Create schedule"
      title="New schedule"
      tone="primary"
      isAllowed={permits.may('write')}
      run={create}
    >
      <Input label="Name" name="name" required />
      <TimingInputs initial={{ kind: 'queue' }} />
      <div class="pair">
        <Input
          label="Content type"
          name="contentType"
          initial="application/json"
          choices={['application/json', 'text/plain']}
        />
        <Input label="Routing key" name="routingKey" />
      </div>
      <Input label="Body" name="text" initial="{}" />
    </Action>
  );
}

function Detail({ name }: { name: string }): VNode {
  const loaded = usePoll(
    () => exactBody<ScheduleDescription>((own) => own.schedule(name).describe()),
    [name],
  );
  return (
    <Card isOpened title={name} tools={<a href={withQuery({ at: '' })}>Close</a>}>
      <Await value={loaded}>
        {({ error, next, missed, message }) => (
          <>
            <Fields
              values={{
                Problem: error,
                'Coming times': next.map((ms) => time(ms)).join('; '),
                Missed: missed,
              }}
            />
            <Code title="Message" text={JSON.stringify(message ?? null, null, 2)} />
          </>
        )}
      </Await>
    </Card>
  );
}
