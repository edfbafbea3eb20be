/** Publish, purge and delete, for a stream or a queue. */
import type { VNode } from 'preact';
import { plural } from '../../health/units.ts';
import { time } from './format.ts';
import { Action } from './forms.tsx';
import { href, navigate } from './location.ts';
import { Publish } from './publish.tsx';
import { client } from './session.ts';

export function DestinationActions({
  kind,
  name,
}: {
  kind: 'stream' | 'queue';
  name: string;
}): VNode {
  const destination = client[kind](name);
  return (
    <>
      <Publish
        send={async (message) => {
          const {
            start,
            held: [delayed],
          } = await destination.publish(message);
          if (delayed) return `Delayed until ${time(delayed.due)}.`;
          return start === null ? 'Skipped as a duplicate.' : `Stored at offset ${start}.`;
        }}
      />
      <Action
        label="Purge"
        tone="danger"
        title={`Purge ${name}?`}
        run={async () => `Purged ${plural((await destination.purge()).purged, 'message')}.`}
      >
        <p>
          This permanently drops{' '}
          {kind === 'queue' ? 'its waiting messages' : 'all of its messages, read or not'}.
        </p>
      </Action>
      <Action
        label="Delete"
        tone="danger"
        title={`Delete ${name}?`}
        run={async () => {
          await destination.delete();
          navigate(href([]));
          return `Deleted ${name}.`;
        }}
      >
        <p>This permanently deletes the {kind}, its messages and the progress of its readers.</p>
      </Action>
    </>
  );
}
