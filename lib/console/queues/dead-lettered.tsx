/** The messages that a queue or group has sent to its dead-letter queues, on the page of that source (SPEC MO17). */
import type { VNode } from 'preact';
import type { DeliveredMessage, QueueInfo } from '../../client/connect.ts';
import { loadEach, optional } from '../../reports/loading.ts';
import { deadLetterQueues } from '../../reports/topology.ts';
import { plural } from '../../reports/units.ts';
import { asFields } from '../../wire/fields.ts';
import { isDirect } from '../groups/dead-letters.tsx';
import { maySee, PageLink, ScopesLink } from '../shared/access.tsx';
import { Problem } from '../shared/layout.tsx';
import { currentQuery } from '../shared/location.ts';
import { cached, usePoll } from '../shared/polling.ts';
import { useSelection } from '../shared/scope.ts';
import { client } from '../shared/session.ts';
import { Letters, useLetters } from './letters.tsx';
import { lastDeaths, mayReturn, RedriveLetters } from './redrive.tsx';

interface Props {
  /** The queue, or the group's stream or partitions. */
  readonly origins: readonly string[];
  readonly group?: string;
  /** Those in effect, under their stored names. */
  readonly settings: Readonly<Record<string, unknown>>;
}

/** The names that a route leads to. An exchange that the user may not see stands for its destinations. */
async function destinationsOf(settings: Props['settings']): Promise<readonly string[]> {
  const { dead_letter_exchange: exchange, dead_letter_routing_key: key } = settings;
  if (typeof exchange !== 'string') return [];
  if (isDirect(exchange)) return typeof key === 'string' ? [key] : [];
  if (!maySee(exchange)) return [exchange];
  return await cached(`destinations ${JSON.stringify([exchange, key])}`, async () => [
    ...(await deadLetterQueues(client, [], [{ settings }])),
  ]);
}

export function DeadLettered(source: Props): VNode {
  const { data, error } = usePoll(
    async (signal) => {
      const names = await destinationsOf(source.settings);
      const queues = await loadEach(names.filter(maySee), signal, (name) =>
        optional(client.queue(name).describe()),
      );
      return { queues, isPartial: !names.every(maySee) };
    },
    [],
    2,
  );
  return (
    <>
      <Problem error={error} />
      {data?.isPartial && (
        <p class="notice plain">
          Dead letters go to a name that you may not see, so this page lacks them. <ScopesLink />
        </p>
      )}
      {data?.queues.map(
        (holder) => holder.ready > 0 && <InQueue key={holder.name} {...source} holder={holder} />,
      )}
    </>
  );
}

function InQueue({ origins, group, holder }: Props & { readonly holder: QueueInfo }): VNode | null {
  const isOwn = (message: DeliveredMessage): boolean => {
    const death = asFields(lastDeaths([message])[0]);
    return death['group'] === group && origins.some((origin) => origin === death['queue']);
  };
  const { name, published, ready } = holder;
  const loaded = useLetters({ queues: [name], group, isOwn }, [published, ready]);
  const { text, letters: start } = currentQuery();
  const isSearch = Boolean(useSelection().key ?? (text || start));
  const messages = loaded.data?.letters.map(({ message }) => message) ?? [];
  if (!isSearch && !loaded.error && !loaded.data?.next && messages.length === 0) return null;
  return (
    <Letters
      title={`Dead letters in ${name}`}
      kind={group === undefined ? 'queue' : 'group'}
      loaded={loaded}
      tools={
        <RedriveLetters
          name={name}
          label="Redrive listed"
          title={`Redrive the ${plural(messages.length, 'listed message')}?`}
          hasDestination={mayReturn(messages)}
          only={{ offsets: messages.map(({ offset }) => offset) }}
        >
          <p>They return to where they died.</p>
        </RedriveLetters>
      }
    >
      These messages died here, and wait in <PageLink path={['queues', name]} />.
    </Letters>
  );
}
