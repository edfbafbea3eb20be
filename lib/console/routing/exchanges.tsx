/** The list of exchanges, and one exchange with its bindings. */

import type { VNode } from 'preact';
import type { Binding, Exchange, OutgoingMessage } from '../../client/connect.ts';
import { UNBOUND_EFFECT } from '../../reports/setting-text.ts';
import { asFields } from '../../wire/fields.ts';
import { Delete, Editor } from '../editing/editor.tsx';
import { Create } from '../editing/resources.tsx';
import { Kept } from '../queues/kept.tsx';
import { NoneFound, PageLink } from '../shared/access.tsx';
import { Action } from '../shared/action.tsx';
import { exactBindings } from '../shared/exact.ts';
import { time } from '../shared/format.ts';
import { Await, Badge, Card, Heading, Table } from '../shared/layout.tsx';
import { href } from '../shared/location.ts';
import { Pager, Search, usePage } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { Publish } from '../shared/publish.tsx';
import { client, permits } from '../shared/session.ts';
import { EffectiveSettings } from '../shared/settings.tsx';
import { alternateOf, condition, Graph, MQTT } from './graph.tsx';

const DEFAULT_EXCHANGE = 'amq.default';

export function Exchanges(): VNode {
  const page = usePage(client.exchanges);
  return (
    <>
      <Heading title="Exchanges">
        <Search />
        <Create kind="exchange" />
      </Heading>
      <Await value={page}>
        {({ items, next }) => (
          <>
            <Graph
              exchanges={items.map(({ name }) => name).filter((name) => name !== DEFAULT_EXCHANGE)}
            />
            <div class="card">
              <Table
                rows={items}
                id={({ name }) => name}
                empty={
                  <NoneFound what="exchanges">
                    An exchange routes messages by key or headers.
                  </NoneFound>
                }
                columns={[
                  ['Name', ({ name }) => <a href={href(['exchanges', name])}>{name}</a>],
                  [
                    'Type',
                    ({ type, delayed, internal, arguments: options }) => (
                      <>
                        {type} {delayed && <Badge>delayed</Badge>}{' '}
                        {internal && <Badge>internal</Badge>}{' '}
                        {options['super_stream'] === true && <Badge>super stream</Badge>}
                      </>
                    ),
                  ],
                  [
                    'Alternate exchange',
                    (info) => {
                      const name = alternateOf(info);
                      return name ? <PageLink path={['exchanges', name]} /> : '–';
                    },
                  ],
                ]}
              />
              <Pager next={next} />
            </div>
          </>
        )}
      </Await>
    </>
  );
}

export function ExchangeView({ name }: { name: string }): VNode {
  const exchange = client.exchange(name);
  const loaded = usePoll(() => exchange.describe());
  return (
    <>
      <Heading kind="Exchange" title={name}>
        {loaded.data?.internal === false && (
          <Publish
            isAllowed={permits.mayRoute('write', name)}
            canDelay={loaded.data.delayed || name === DEFAULT_EXCHANGE}
            send={(message) => route(exchange, message)}
          />
        )}
        {loaded.data && !name.startsWith('amq.') && (
          <Delete
            name={name}
            resource={exchange}
            of={{ exchange: name }}
            isAllowed={permits.may('configure', name)}
            next={href(['exchanges'])}
          >
            This deletes the exchange and its bindings. Its destinations keep their messages.
          </Delete>
        )}
      </Heading>
      <Await value={loaded}>
        {(info) =>
          name === DEFAULT_EXCHANGE ? (
            <p class="card">
              This exchange delivers each message to the destination that its routing key names.
            </p>
          ) : (
            <>
              {info.kept && (
                <Kept source={name} kind="exchange" kept={exchange.kept} counts={info.kept} />
              )}
              <Graph exchanges={[name]} />
              <Bindings exchange={exchange} source={name} />
              <EffectiveSettings settings={info.effective_settings} />
            </>
          )
        }
      </Await>
    </>
  );
}

type Outcomes = Awaited<ReturnType<Exchange['publish']>>['destinations'];

function outcomesText(destinations: Outcomes): string {
  return destinations
    .map((one) => `${one.stream ?? one.queue ?? one.exchange} (${one.message ?? one.outcome})`)
    .join(', ');
}

async function route(exchange: Exchange, message: OutgoingMessage): Promise<string> {
  try {
    const {
      destinations,
      held: [delayed],
      deduplicated,
    } = await exchange.publish(message);
    if (deduplicated?.length) return 'Skipped as a duplicate.';
    const notes = [
      destinations.length > 0 && `Routed to ${outcomesText(destinations)}.`,
      delayed && `Delayed until ${time(delayed.due)}.`,
    ];
    return notes.filter(Boolean).join(' ') || 'No binding matched, so the message was discarded.';
  } catch (error) {
    const { destinations = [] } = asFields(asFields(error)['details']) as {
      destinations?: Outcomes;
    };
    const { taken = [], failed = [] } = Object.groupBy(destinations, ({ code }) =>
      code ? 'failed' : 'taken',
    );
    // The dialog closes, because sending the message again would duplicate it.
    if (taken.length === 0) throw error;
    return `Routed to ${outcomesText(taken)}, but not to ${outcomesText(failed)}. Publish directly to what it missed.`;
  }
}

function Bindings({ exchange, source }: { exchange: Exchange; source: string }): VNode {
  const page = usePage((options) => exactBindings(source, options));
  return (
    <Card
      title="Bindings"
      tools={
        <Editor
          label="Bind"
          isAllowed={permits.mayRoute('read', source) && permits.may('write')}
          title="New binding"
          operation="post exchanges/{exchange}/bindings"
          main={['destination_type', 'destination', 'routing_key', 'arguments']}
          edit={{
            change: ({
              destination_type: destinationType,
              routing_key: routingKey = '',
              ...rest
            }: Binding) => ({
              save: () =>
                exchange
                  .bind({ ...rest, destinationType, routingKey })
                  .then(() => 'Added the binding.'),
            }),
          }}
        />
      }
    >
      <Await value={page}>
        {({ items, next }) => (
          <>
            <Table
              rows={items}
              id={({ name }) => name}
              empty={<NoneFound what="bindings" />}
              columns={[
                [
                  'Destination',
                  ({ destination, destination_type }) =>
                    destination === MQTT.stream ? (
                      MQTT.label
                    ) : (
                      <PageLink path={[`${destination_type}s`, destination]} />
                    ),
                ],
                ['Type', ({ destination_type }) => destination_type],
                ['Condition', (binding) => <code>{condition(binding)}</code>],
                [
                  'Action',
                  (binding) =>
                    binding.destination !== MQTT.stream && (
                      <Action
                        label="Unbind"
                        isAllowed={
                          permits.mayRoute('read', source) &&
                          permits.may('write', binding.destination)
                        }
                        tone="danger"
                        title={`Unbind ${binding.destination}?`}
                        run={() => exchange.unbind(binding).then(() => 'Removed the binding.')}
                      >
                        <p>
                          It stops receiving messages through <code>{condition(binding)}</code>, and{' '}
                          {UNBOUND_EFFECT}.
                        </p>
                      </Action>
                    ),
                  'number',
                ],
              ]}
            />
            <Pager next={next} />
          </>
        )}
      </Await>
    </Card>
  );
}
