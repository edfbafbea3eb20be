/** The link from a group to its dead-letter queue, with the number of its dead letters there. */

import type { VNode } from 'preact';
import type { ErrorCounts, GroupInfo } from '../../client/connect.ts';
import { HIDDEN_NAME } from '../../reports/dead-letter-text.ts';
import type { Finding } from '../../reports/diagnosis.ts';
import { diagnoseRoute } from '../../reports/topology.ts';
import { plural } from '../../reports/units.ts';
import { PageLink } from '../shared/access.tsx';
import { cached, useFollow, usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';

interface Props {
  readonly source: string;
  readonly info: GroupInfo;
}

export function isDirect(exchange: unknown): boolean {
  return exchange === '' || exchange === 'amq.default';
}

/** The dead-letter queue, if the settings name one that the user may know of. */
export function directQueueOf(settings: Readonly<Record<string, unknown>>): string | undefined {
  const { dead_letter_exchange: exchange, dead_letter_routing_key: queue } = settings;
  return isDirect(exchange) && typeof queue === 'string' && queue !== HIDDEN_NAME
    ? queue
    : undefined;
}

export function routeFindings(settings: Readonly<Record<string, unknown>>): Promise<Finding[]> {
  const { dead_letter_exchange: exchange, dead_letter_routing_key: key } = settings;
  return cached(`route ${JSON.stringify([exchange, key])}`, () =>
    diagnoseRoute(client, exchange, key),
  );
}

export function DeadLetters({ source, info }: Props): VNode | null {
  const { dead_letter_exchange: exchange } = info.settings;
  const queue = directQueueOf(info.settings);
  if (queue !== undefined) return <InQueue source={source} info={info} queue={queue} />;
  if (isDirect(exchange) || typeof exchange !== 'string' || exchange === HIDDEN_NAME) return null;
  return (
    <p>
      Dead letters go to the exchange <PageLink path={['exchanges', exchange]} />.
    </p>
  );
}

function InQueue({ source, info, queue }: Props & { readonly queue: string }): VNode {
  const { data: depth = 0 } = usePoll(
    async () => (await client.queue(queue).describe()).depth,
    [queue],
    2,
  );
  const { data: counts } = useFollow(() => client.queue(queue).errors(), [queue], depth);
  const link = <PageLink path={['queues', queue, 'messages']} />;
  if (counts === undefined) return <p>Dead letters go to {link}.</p>;
  const own = ownCount(counts, { source, info });
  return (
    <p class={own > 0 ? 'notice warn' : ''}>
      The dead-letter queue {link} has {counts.has_more && 'at least '}
      {plural(own, 'dead letter')} of this group.
    </p>
  );
}

function ownCount({ groups = [] }: ErrorCounts, { source, info }: Props): number {
  const streams = info.partitions?.map(({ stream }) => stream) ?? [source];
  return groups
    .filter(({ stream, group }) => group === info.name && streams.includes(stream))
    .reduce((sum, { count }) => sum + count, 0);
}
