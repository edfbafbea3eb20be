/** Publish, purge and delete, for a stream or a queue. */

import type { VNode } from 'preact';
import { removalEffects } from '../../reports/deletion.ts';
import { planPurge } from '../../reports/plans.ts';
import { plural } from '../../reports/units.ts';
import { Delete } from '../editing/editor.tsx';
import { Action, type Previewed } from './action.tsx';
import { nothingToDo } from './counted.tsx';
import { time } from './format.ts';
import { Input } from './forms.tsx';
import { Card } from './layout.tsx';
import { href } from './location.ts';
import { Publish } from './publish.tsx';
import { client, permits } from './session.ts';

export function PublishTo({
  kind,
  name,
  type,
  isMain,
}: {
  isMain?: boolean;
  /** The queue type. Streams have none. */
  type?: string;
  kind: 'stream' | 'queue';
  name: string;
}): VNode | null {
  if (type === 'mqtt') return null;
  const destination = client[kind](name);
  return (
    <Publish
      isAllowed={permits.may('write', name)}
      isMain={isMain}
      send={async (message) => {
        const {
          start,
          held: [delayed],
        } = await destination.publish(message);
        if (delayed) return `Delayed until ${time(delayed.due)}.`;
        return start === null ? 'Skipped as a duplicate.' : `Stored at offset ${start}.`;
      }}
    >
      {type === 'priority' && <Input label="Priority" name="priority" placeholder="0" />}
    </Publish>
  );
}

export function Removal({ kind, name }: { kind: 'stream' | 'queue'; name: string }): VNode | null {
  const destination = client[kind](name);
  const mayDelete = permits.may('configure', name);
  const mayPurge = mayDelete || (kind === 'queue' && permits.may('read', name));
  if (!mayPurge) return null;
  const preview = async (): Promise<Previewed> => {
    const { count, text, bound, recount } = await planPurge(client, kind, name);
    const { notes } = await removalEffects(client, { [kind]: name }, 'purge');
    if (count === 0) return nothingToDo(`It has no messages to purge. ${notes.join(' ')}`);
    return {
      recount,
      content: (
        <p>
          This permanently drops {text}
          {kind === 'stream' && ', read or not'}. Later ones stay. <b>{notes.join(' ')}</b>
        </p>
      ),
      run: async () => `Purged ${plural((await destination.purge(bound)).purged, 'message')}.`,
    };
  };
  return (
    <Card title="Remove data">
      <div class="row">
        <Action
          label="Purge"
          tone="danger"
          title={`Purge ${name}?`}
          isAllowed={mayPurge}
          preview={preview}
        >
          <p>
            Idempotency keys remain until their window ends. To publish a purged message again,
            change its key.
          </p>
        </Action>
        <Delete
          name={name}
          resource={destination}
          of={{ [kind]: name }}
          isAllowed={mayDelete}
          next={href([])}
        >
          This permanently deletes the {kind}, its messages, its kept messages, and the progress of
          its readers.
        </Delete>
      </div>
    </Card>
  );
}
