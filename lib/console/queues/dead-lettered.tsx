/** The messages that a queue or group has sent to its dead-letter queues, on the page of that source (SPEC MO17). */
import type { VNode } from 'preact';
import type { DeliveredMessage } from '../../client/connect.ts';
import { loadEach, optional } from '../../reports/loading.ts';
import { FactLoader } from '../../reports/source-facts.ts';
import type { Letters as Counted } from '../../reports/source-state.ts';
import { deadLetterRouteOf } from '../../reports/topology.ts';
import { plural } from '../../reports/units.ts';
import { asFields } from '../../wire/fields.ts';
import { PageLink, ScopesLink } from '../shared/access.tsx';
import { Problem } from '../shared/layout.tsx';
import { currentQuery } from '../shared/location.ts';
import { cached, usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { Letters, useLetters } from './letters.tsx';
import { mayReturn, RedriveLetters } from './redrive.tsx';

interface Props {
  /** The queue, or the group's stream or partitions. */
  readonly origins: readonly string[];
  readonly group?: string;
  /** Those in effect, under their stored names. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** From the source's state. */
  readonly counted: readonly Counted[];
}

interface Holder {
  readonly name: string;
  /** Changes when its letters do. */
  readonly watched: unknown;
}

async function holderOf(name: string): Promise<Holder | undefined> {
  const info = await optional(client.queue(name).describe());
  return info?.ready ? { name, watched: [info.published, info.ready] } : undefined;
}

/** A search also covers the queues whose letters are not counted, such as one that has workers. */
export function DeadLettered({ counted, ...source }: Props): VNode {
  const { key, text } = currentQuery();
  const isSearch = Boolean(key || text);
  const { data, error } = usePoll(
    async (signal) => {
      const { names, isHidden } = await new FactLoader(client, cached).destinations(
        deadLetterRouteOf(source.settings),
      );
      const searched = isSearch ? await loadEach(names, signal, holderOf) : undefined;
      return { searched, isPartial: isHidden };
    },
    [isSearch],
    2,
  );
  const holders = isSearch
    ? data?.searched
    : counted.map(({ queue, messages }) => ({ name: queue, watched: messages }));
  return (
    <>
      <Problem error={error} />
      {data?.isPartial && (
        <p class="notice plain">
          Dead letters can go to a name that you may not see, and this page lacks those.{' '}
          <ScopesLink />
        </p>
      )}
      {holders?.map((holder) => (
        <InQueue key={holder.name} {...source} {...holder} />
      ))}
    </>
  );
}

function InQueue({ origins, group, name, watched }: Omit<Props, 'counted'> & Holder): VNode {
  const isOwn = ({ headers }: DeliveredMessage): boolean =>
    Object.values(asFields(headers['x-death']))
      .map(asFields)
      .some((death) => death['group'] === group && origins.some((one) => one === death['queue']));
  const loaded = useLetters({ queues: [name], group, isOwn }, watched);
  const messages = loaded.data?.letters.map(({ message }) => message) ?? [];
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
          <p>They return to where they died last.</p>
        </RedriveLetters>
      }
    >
      These messages died here, and wait in <PageLink path={['queues', name]} />.
    </Letters>
  );
}
