/** A group's progress, members and failed messages. */

import type { VNode } from 'preact';
import type { Group, GroupInfo } from '../../client/connect.ts';
import { isHeld, severity } from '../../reports/diagnosis.ts';
import { groupRetriesText } from '../../reports/setting-text.ts';
import { deadCount } from '../../reports/source-state.ts';
import { count } from '../../reports/units.ts';
import { Delete } from '../editing/editor.tsx';
import { CreateGroup, EditGroup, groupOf, type Parent } from '../editing/resources.tsx';
import { Findings } from '../health/findings.tsx';
import { forgetSamples } from '../health/history.ts';
import { OutsideGroup } from '../queues/outside.tsx';
import { Action } from '../shared/action.tsx';
import { ReasonInput } from '../shared/counted.tsx';
import { position } from '../shared/format.ts';
import { PositionInput } from '../shared/forms.tsx';
import { Await, Badge, Card, Fields, Heading, Table } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { Activity, usePoll } from '../shared/polling.ts';
import { permits } from '../shared/session.ts';
import { GroupSettings, Retries } from '../shared/settings.tsx';
import { activityOf, type GroupStatus, seriesOf } from '../streams/stream-status.ts';
import { DeadAction } from './dead-action.tsx';
import { DeadLetters } from './dead-letters.tsx';
import { Deliveries } from './deliveries.tsx';
import { observeProgress, Progress } from './progress.tsx';
import { PushCard } from './push.tsx';
import { TopKeys } from './top-keys.tsx';
import { RetryNow } from './waiting.tsx';

export function GroupTable({
  parent,
  groups,
}: {
  parent: Parent;
  groups: readonly GroupStatus[];
}): VNode {
  return (
    <Card title="Groups" tools={<CreateGroup parent={parent} />}>
      <Table
        rows={groups}
        id={({ name }) => name}
        empty="No group reads these messages."
        columns={[
          ['Name', ({ name }) => <a href={href([...parent, 'groups', name])}>{name}</a>],
          ['Status', (group) => <Findings findings={group.verdict.findings} />],
          ['Members', ({ members }) => count(members.length), 'number'],
          ['Backlog', (group) => count(group.verdict.backlog), 'number'],
          ['In flight', ({ inflight }) => count(inflight), 'number'],
          ['Retrying', ({ ready }) => count(ready), 'number'],
        ]}
      />
    </Card>
  );
}

/** The stuck and held groups, for a view without the table. */
export function StoppedGroups({
  parent,
  groups,
}: {
  parent: Parent;
  groups: readonly GroupStatus[];
}): VNode {
  const stopped = groups.filter(({ verdict }) => severity(verdict.findings) === 2);
  return (
    <>
      {stopped.map(({ name, verdict: { findings } }) => (
        <p key={name} class="row">
          <a href={href([...parent, 'groups', name])}>Group {name}</a>
          <Findings findings={findings} />
        </p>
      ))}
    </>
  );
}

export function GroupView({ parent, name }: { parent: Parent; name: string }): VNode {
  const [kind, source] = parent;
  const group = groupOf(parent, name);
  const loaded = usePoll(async () => observeProgress({ source, group, info: await group.info() }));
  const mayConfigure = permits.may('configure', source);
  return (
    <>
      <Heading
        title={name}
        kind={
          <>
            Group of {kind === 'super-streams' && 'the super stream '}
            <a href={href(parent)}>{source}</a>
          </>
        }
      >
        {loaded.data && <Actions source={source} group={group} info={loaded.data} />}
      </Heading>
      <Await value={loaded}>
        {(info) => (
          <Activity.Provider value={activityOf(info)}>
            <Progress parent={parent} source={source} group={group} info={info} />
            <Fields
              style="stats"
              values={{
                Backlog: count(info.verdict.backlog),
                'In flight': count(info.inflight),
                Retrying: count(info.ready),
                Blocked: count(info.deferred),
                Dead: deadCount(info.verdict),
                Dropped: count(info.dropped),
              }}
            />
            <DeadLetters kind="group" settings={info.settings} counted={info.deadLetters} />
            <OutsideGroup parent={parent} info={info} counted={info.deadLetters} />
            {info.top_keys && <TopKeys keys={info.top_keys} settings={info.settings} />}
            <Deliveries source={source} group={group} info={info} />
            <PushCard
              push={group.push}
              owner={source}
              workers={info.members.length}
              isSet={info.push !== undefined}
              isHeld={isHeld(info)}
            />
            <div class="columns">
              <Card title="Members">
                <Table
                  rows={info.members}
                  id={({ member }) => member ?? ''}
                  empty={info.push ? 'No call is open.' : 'No worker is connected.'}
                  columns={[
                    ['Name', ({ member }) => member ?? '(unnamed)'],
                    [
                      'State',
                      ({ active }) => (
                        <Badge tone={active ? 'good' : 'plain'}>
                          {active ? 'active' : 'standby'}
                        </Badge>
                      ),
                    ],
                    ['In flight', ({ inflight }) => count(inflight), 'number'],
                  ]}
                />
              </Card>
              <Card
                title="Settings"
                tools={<EditGroup parent={parent} name={name} isAllowed={mayConfigure} />}
              >
                <Retries text={groupRetriesText(info.settings)} />
                <GroupSettings settings={info.settings} />
                <div class="row">
                  <Delete name={name} resource={group} isAllowed={mayConfigure} next={href(parent)}>
                    This permanently deletes the group’s position and failures. The messages stay in
                    the stream.
                  </Delete>
                </div>
              </Card>
            </div>
          </Activity.Provider>
        )}
      </Await>
    </>
  );
}

function Actions({
  source,
  group,
  info,
}: {
  source: string;
  group: Group;
  info: GroupInfo;
}): VNode {
  return (
    <>
      {(info.ready > 0 || info.push?.state === 'unavailable') && (
        <RetryNow source={group} isMain={info.dead === 0} />
      )}
      {info.dead > 0 && (
        <>
          <DeadAction
            group={group}
            verb="redrive"
            label="Redrive"
            title="Redrive dead messages?"
            isMain
          >
            <ReasonInput />
          </DeadAction>
          <DeadAction group={group} verb="discard" label="Discard" title="Discard dead messages?">
            <ReasonInput />
          </DeadAction>
        </>
      )}
      <Action
        label="Seek"
        isAllowed={permits.may('configure', source)}
        tone="danger"
        title={`Move ${info.name}?`}
        run={async ({ from = '' }) => {
          await group.seek(position(from));
          forgetSamples(seriesOf(source, info));
          return `Moved to ${from}.`;
        }}
      >
        <p>
          The group skips messages before this position and receives later ones again. Their failure
          history is erased, and open claims become invalid.
        </p>
        <PositionInput />
      </Action>
    </>
  );
}
