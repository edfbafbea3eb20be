/** Loads the exchanges and super streams that a message can reach from one exchange (SPEC X7, SS7). */

import type { ExchangeName } from '../../core/exchanges/exchange.ts';
import { exchangesIn } from '../../core/exchanges/route.ts';
import { partitionMatcher } from '../../core/super-streams/exchange-routing.ts';
import type { OpenRoutes } from '../../ports/exchanges.ts';
import type { Components } from '../components.ts';
import { inWaves } from '../shared/in-waves.ts';
import { createForSuperStream, superStreamNamed } from './exchanges.ts';

/** Undefined if neither an exchange nor a super stream has the name. */
export async function loadRoutes(
  components: Components,
  name: ExchangeName,
): Promise<OpenRoutes | undefined> {
  const graph = await components.exchanges.routes(name);
  const missing = graph ? missingAlternates(graph) : [name];
  if (missing.length > 0) {
    const created = await inWaves(missing, (one) => createForSuperStream(components, one));
    if (created.some(Boolean)) return await loadRoutes(components, name);
  }
  return graph && (await withSuperStreams(components, graph));
}

function missingAlternates(graph: OpenRoutes): readonly ExchangeName[] {
  const names = exchangesIn(graph).flatMap(({ settings }) => settings.alternateExchange ?? []);
  return [...new Set(names)].filter((name) => !graph.byName(name));
}

async function withSuperStreams(components: Components, graph: OpenRoutes): Promise<OpenRoutes> {
  const exchanges = exchangesIn(graph).filter(({ settings }) => settings.routesToSuperStream);
  if (exchanges.length === 0) return graph;
  const matchers = await inWaves(exchanges, async ({ name }) => {
    const superStream = await superStreamNamed(components, name);
    return superStream ? [[name, partitionMatcher(superStream)] as const] : [];
  });
  return { ...graph, superStreams: new Map(matchers.flat()) };
}
