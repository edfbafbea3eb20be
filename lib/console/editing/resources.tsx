/** The editors of streams, queues, super streams, exchanges and groups. */
import type { VNode } from 'preact';
import type { Client, Group } from '../../client/connect.ts';
import { shownSettings } from '../../reports/setting-text.ts';
import { href, navigate } from '../shared/location.ts';
import { client, declared, permits } from '../shared/session.ts';
import { confirmation, creation, Editor } from './editor.tsx';

const KINDS = {
  stream: { open: 'stream', main: ['max_age', 'max_length_bytes'] },
  queue: { open: 'queue', main: ['max_attempts', 'backoff.base', 'dead_letter_queue'] },
  'super stream': { open: 'superStream', main: ['partitions', 'max_age'] },
  exchange: { open: 'exchange', main: ['type', 'alternate_exchange'] },
} as const;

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
      save={async (body, name) => {
        const created = await declared((own) => {
          const resource: { declare(settings: never): Promise<object> } =
            own[KINDS[kind].open](name);
          return resource.declare(body);
        });
        navigate(href([section, name]));
        return creation(name, created);
      }}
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
      current={shownSettings(settings)}
      preview={(body) => resource.previewUpdate(body)}
      save={(body, _, consent) =>
        resource
          .update(body, { basedOn: settings, ...consent })
          .then((saved) => confirmation('Saved the settings', saved))
      }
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
      save={async (body, name) => {
        const created = await declared((own) => groupOf(parent, name, own).create(body));
        navigate(href([...parent, 'groups', name]));
        return creation(name, created);
      }}
    />
  );
}

export function EditGroup({
  group,
  settings,
  isAllowed,
}: {
  group: Group;
  settings: object;
  isAllowed: boolean;
}): VNode {
  return (
    <Editor
      label="Edit settings"
      isAllowed={isAllowed}
      title="Settings of the group"
      operation={`patch ${GROUP_PATH}`}
      main={GROUP_MAIN}
      current={shownSettings(settings)}
      preview={(body) => group.previewUpdate(body)}
      save={async (body, _, consent) =>
        confirmation(
          'Saved the settings',
          await group.update(body, { basedOn: settings, ...consent }),
        )
      }
    />
  );
}
