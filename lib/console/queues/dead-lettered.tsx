/** The messages that a queue or group has sent to its dead-letter queues, on the page of that source (SPEC MO17). */
import type { VNode } from 'preact';
import type { DeliveredMessage } from '../../client/connect.ts';
import { HIDDEN_NAME } from '../../reports/dead-letter-text.ts';
import { loadEach, optional } from '../../reports/loading.ts';
import type { Letters as Counted } from '../../reports/source-state.ts';
import {
  deadLetterRouteOf,
  isDirect,
  loadBindings,
  queuesOnRoute,
} from '../../reports/topology.ts';
import { plural } from '../../reports/units.ts';
import { asFields } from '../../wire/fields.ts';
import { maySee, PageLink, ScopesLink } from '../shared/access.tsx';
import { Problem } from '../shared/layout.tsx';
import { currentQuery } from '../shared/location.ts';
import { cached, usePoll } from '../shared/polling.ts';
import { client, permits } from '../shared/session.ts';
import { Letters, useLetters } from './letters.tsx';
import { lastDeaths, mayReturn, RedriveLetters } from './redrive.tsx';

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

/** The names that a route leads to. An exchange that the user may not see stands for its destinations. */
async function destinationsOf(settings: Props['settings']): Promise<readonly string[]> {
  const route = deadLetterRouteOf(settings);
  if (route === undefined) return [];
  const { exchange } = route;
  if (!isDirect(route) && !maySee(exchange)) return [exchange];
  const bindings = await cached(`bindings ${exchange}`, () => loadBindings(client, exchange));
  const queues = queuesOnRoute(route, bindings);
  // A list omits the bindings whose destinations the user may not see.
  return queues.length === 0 && !isDirect(route) && permits.sight !== 'all'
    ? [HIDDEN_NAME]
    : queues;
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
      const names = await destinationsOf(source.settings);
      const searched = isSearch
        ? await loadEach(names.filter(maySee), signal, holderOf)
        : undefined;
      return { searched, isPartial: !names.every(maySee) };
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
  const isOwn = (message: DeliveredMessage): boolean => {
    const death = asFields(lastDeaths([message])[0]);
    return death['group'] === group && origins.some((origin) => origin === death['queue']);
  };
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
          <p>They return to where they died.</p>
        </RedriveLetters>
      }
    >
      These messages died here, and wait in <PageLink path={['queues', name]} />.
    </Letters>
  );
}
