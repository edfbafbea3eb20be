/** The editors of streams, queues, super streams, exchanges and groups. */
import type { VNode } from 'preact';
import type { Client, Group, GroupInfo } from '../../client/connect.ts';
import { exactBody } from '../shared/exact.ts';
import { href, navigate } from '../shared/location.ts';
import { client, declared, permits } from '../shared/session.ts';
import { creation, Editor } from './editor.tsx';
import { type Editable, settingsEdit } from './edits.ts';

const KINDS = {
  stream: { open: 'stream', main: ['max_age', 'max_length_bytes'] },
  queue: { open: 'queue', main: ['max_attempts', 'backoff.base', 'dead_letter_queue'] },
  'super stream': { open: 'superStream', main: ['partitions', 'max_age'] },
  exchange: { open: 'exchange', main: ['type', 'alternate_exchange'] },
} as const;

function creating(
  declare: (own: Client, name: string, settings: never) => Promise<object>,
  path: readonly string[],
): Editable {
  return {
    change: (settings, name) => ({
      async save() {
        const created = await declared((own) => declare(own, name, settings));
        navigate(href([...path, name]));
        return creation(name, created);
      },
    }),
  };
}

export function Create({ kind }: { kind: keyof typeof KINDS }): VNode {
  const section = `${kind.replace(' ', '-')}s`;
  return (
    <Editor
      isNew
      isAllowed={permits.may('configure')}
      label={`Create ${kind}`}
      title={`New ${kind}`}
      operation={`put ${section}/{${kind.replace(' ', '_')}}`}
      main={KINDS[kind].main}
      omit={['delivery_limit']}
      edit={creating(
        (own, name, settings) => {
          const resource: { declare(settings: never): Promise<object> } =
            own[KINDS[kind].open](name);
          return resource.declare(settings);
        },
        [section],
      )}
    />
  );
}

export function Edit({
  kind,
  name,
  settings,
}: {
  kind: 'stream' | 'queue' | 'super stream';
  name: string;
  settings: object;
}): VNode {
  const resource = client[KINDS[kind].open](name);
  return (
    <Editor
      isAllowed={permits.may('configure', name)}
      label="Edit settings"
      title={`Settings of ${name}`}
      operation={`patch ${kind.replace(' ', '-')}s/{${kind.replace(' ', '_')}}`}
      main={KINDS[kind].main}
      omit={['type', 'max_priority', 'delivery_limit']}
      edit={settingsEdit(resource, settings)}
    />
  );
}

export type Parent = readonly [kind: 'streams' | 'super-streams', name: string];

export function groupOf([kind, source]: Parent, name: string, own: Client = client): Group {
  return own.group(kind === 'streams' ? { stream: source, name } : { superStream: source, name });
}

const GROUP_PATH = 'streams/{stream}/groups/{group}';
const GROUP_MAIN = ['start', 'ordering', 'on_failure', 'max_attempts', 'lease'];

export function CreateGroup({ parent }: { parent: Parent }): VNode {
  return (
    <Editor
      isNew
      isAllowed={permits.may('configure', parent[1])}
      label="Create group"
      title={`New group of ${parent[1]}`}
      operation={`put ${GROUP_PATH}`}
      main={GROUP_MAIN}
      edit={creating(
        (own, name, settings) => groupOf(parent, name, own).create(settings),
        [...parent, 'groups'],
      )}
    />
  );
}

export function EditGroup({
  parent,
  name,
  isAllowed,
}: {
  parent: Parent;
  name: string;
  isAllowed: boolean;
}): VNode {
  // An edit of a filter must not round its other numbers.
  const edit = async (): Promise<Editable> => {
    const { settings } = await exactBody<GroupInfo>((own) => groupOf(parent, name, own).info());
    return settingsEdit(groupOf(parent, name), settings);
  };
  return (
    <Editor
      label="Edit settings"
      isAllowed={isAllowed}
      title="Settings of the group"
      operation={`patch ${GROUP_PATH}`}
      main={GROUP_MAIN}
      edit={edit}
    />
  );
}
