/** Reminders and recurring jobs, with their coming times and last outcomes. */
import type { VNode } from 'preact';
import type { ScheduleEntry } from '../../client/connect.ts';
import { optional } from '../../health/loading.ts';
import { timingText } from '../../health/units.ts';
import { confirmation, Delete } from '../editing/editor.tsx';
import { time } from '../shared/format.ts';
import { Action, Input, type Values } from '../shared/forms.tsx';
import { Await, Badge, Card, Fields, Heading, Table } from '../shared/layout.tsx';
import { currentQuery, href, withQuery } from '../shared/location.ts';
import { Code } from '../shared/message.tsx';
import { Pager, Search, usePage } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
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
              empty="No schedules found. A schedule publishes a message at a set time, or repeatedly."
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

function Actions({ entry: { name, paused, state } }: { entry: ScheduleEntry }): VNode {
  const schedule = client.schedule(name);
  const label = paused ? 'Resume' : 'Pause';
  const run = async () => {
    await (paused ? schedule.resume() : schedule.pause());
    return `${label}d the schedule.`;
  };
  return (
    <span class="row end tools">
      {state !== 'finished' && (
        <Action label={label} title={`${label} ${name}?`} run={run}>
          <p>A recurring schedule skips the occurrences of a pause.</p>
        </Action>
      )}
      <Delete name={name} resource={schedule} next={withQuery({ at: '' })}>
        Its coming occurrences are not published.
      </Delete>
    </span>
  );
}

async function create({
  name = '',
  kind = '',
  destination,
  text = '',
  contentType = '',
  routingKey,
  ...timing
}: Values): Promise<string> {
  const schedule = client.schedule(name);
  if (await optional(schedule.describe()))
    throw Object.assign(new Error('This schedule exists. Choose another name.'), {
      code: 'name_taken',
    });
  if (contentType === 'application/json') JSON.parse(text);
  const created = await schedule.set({
    ...Object.fromEntries(Object.entries(timing).filter(([, value]) => value)),
    [kind]: destination,
    message: { text, contentType, ...(routingKey && { routingKey }) },
  });
  const [due] = created.next;
  return confirmation(`Created the schedule${due ? `. It is due at ${time(due)}` : ''}`, created);
}

function Create(): VNode {
  return (
    <Action label="Create schedule" title="New schedule" tone="primary" run={create}>
      <Input label="Name" name="name" required />
      <div class="pair">
        <Input label="Kind" name="kind" initial="queue" choices={['queue', 'stream', 'exchange']} />
        <Input label="Destination" name="destination" required />
        <Input label="Cron" name="cron" hint="Such as 30 2 * * MON-FRI." />
        <Input label="Time zone" name="timezone" hint="For cron. UTC by default." />
        <Input label="Or every" name="every" hint="Such as 15m." />
        <Input label="Or once at" name="at" hint="Such as 2030-01-31T09:00:00Z." />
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
  const loaded = usePoll(() => client.schedule(name).describe(), [name]);
  return (
    <Card title={name} tools={<a href={withQuery({ at: '' })}>Close</a>}>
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
