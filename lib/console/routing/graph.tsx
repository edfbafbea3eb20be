/** Draws the routes from exchanges to their destinations. It is a nested list, so it also works without sight or a mouse. */

import type { VNode } from 'preact';
import type { Binding, ExchangeInfo } from '../../client/connect.ts';
import { optional } from '../../reports/loading.ts';
import { maySee, NoneFound, PageLink } from '../shared/access.tsx';
import { exactBindings } from '../shared/exact.ts';
import { valueText } from '../shared/format.ts';
import { Await, Card, Scroll } from '../shared/layout.tsx';
import { PAGE_SIZE } from '../shared/paging.tsx';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';

interface GraphNode {
  readonly kind: string;
  readonly name: string;
  readonly note?: string;
  readonly edges?: readonly { readonly label: string; readonly to: GraphNode }[];
}

const EXCHANGES_MAX = 50;
/** The gateway's own stream, which has no page. */
export const MQTT = { stream: 'varve.mqtt', label: 'MQTT subscribers' };

export function condition({ routing_key, arguments: fields }: Binding): string {
  const headers = Object.entries(fields).map(([name, value]) => `${name}=${valueText(value)}`);
  return [routing_key, ...headers].filter(Boolean).join(', ') || '(empty key)';
}

/** It may come from a policy. */
export function alternateOf({ effective_settings }: ExchangeInfo): string | undefined {
  return effective_settings['alternate_exchange']?.value?.toString();
}

/** Expands each exchange once, which also ends cycles. */
async function expand(name: string, seen: Set<string>, signal: AbortSignal): Promise<GraphNode> {
  const node = { kind: 'exchange', name };
  if (!maySee(name)) return { ...node, note: 'exchange that you may not see' };
  if (seen.has(name) || seen.size >= EXCHANGES_MAX)
    return { ...node, note: 'exchange, open for its routes' };
  seen.add(name);
  signal.throwIfAborted();
  const exchange = client.exchange(name);
  const found = await optional(
    Promise.all([
      exchange.describe(),
      Array.fromAsync(exactBindings(name, { limit: PAGE_SIZE + 1 })),
    ]),
  );
  if (found === undefined) return { ...node, note: 'missing' };
  const [info, bindings] = found;
  const type = info.delayed_type ?? info.type;
  const edges = [];
  for (const binding of bindings.slice(0, PAGE_SIZE)) {
    const { destination_type: kind, destination } = binding;
    const to =
      kind === 'exchange' ? await expand(destination, seen, signal) : { kind, name: destination };
    edges.push({ label: type === 'fanout' ? 'all messages' : condition(binding), to });
  }
  if (info.arguments['super_stream'])
    edges.push({ label: 'by partition', to: { kind: 'super-stream', name, note: 'super stream' } });
  const alternate = alternateOf(info);
  if (alternate)
    edges.push({
      label: 'if nothing matches',
      to: await expand(alternate, seen, signal),
    });
  const cut = bindings.length > PAGE_SIZE ? `, first ${PAGE_SIZE} bindings` : '';
  return { ...node, edges, note: `${info.delayed ? 'delayed ' : ''}${type} exchange${cut}` };
}

export function Graph({ exchanges }: { exchanges: readonly string[] }): VNode {
  const loaded = usePoll(
    async (signal) => {
      const seen = new Set<string>();
      const roots: GraphNode[] = [];
      for (const name of exchanges) roots.push(await expand(name, seen, signal));
      return roots.filter(({ edges }) => edges?.length);
    },
    exchanges,
    5,
  );
  return (
    <Card title="Routes">
      <Await value={loaded}>
        {(roots) =>
          roots.length === 0 ? (
            <p class="empty">
              <NoneFound what="bindings" />
            </p>
          ) : (
            <Scroll>
              <div class="graph">
                {roots.map((root) => (
                  <Branch key={root.name} {...root} />
                ))}
              </div>
            </Scroll>
          )
        }
      </Await>
    </Card>
  );
}

function Branch({ kind, name, note = kind, edges = [] }: GraphNode): VNode {
  return (
    <div class="branch">
      {name === MQTT.stream ? (
        <strong class={`node ${kind}`}>{MQTT.label}</strong>
      ) : (
        <PageLink style={`node ${kind}`} path={[`${kind}s`, name]}>
          <strong>{name}</strong> <span class="muted">{note}</span>
        </PageLink>
      )}
      {edges.length > 0 && (
        <ul>
          {edges.map(({ label, to }, index) => (
            <li key={index}>
              <span class="edge">
                <code>{label}</code>
              </span>
              <Branch {...to} />
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}
