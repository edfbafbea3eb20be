/**
 * Checks whether declared dead-letter settings lead anywhere (SPEC DL2). Only a dead-letter setting causes reads, and
 * their number is bounded. A check that fails, or that reaches a bound, finds nothing.
 */

import { type Principal, permits, readsEverything } from '../../core/access/permission.ts';
import {
  type DeadLetterSource,
  policySources,
  policyTarget,
} from '../../core/dead-letters/dead-end-sources.ts';
import { type DeadEndWarning, deadEndWarnings } from '../../core/dead-letters/dead-end-warnings.ts';
import {
  type ExchangeRoutes,
  type NamedRoute,
  type Topology,
  UNKNOWN_EXCHANGE,
  withPartitions,
} from '../../core/dead-letters/dead-ends.ts';
import { isDefaultExchange } from '../../core/dead-letters/target.ts';
import { NOT_DELAYED } from '../../core/exchanges/compiled-exchange.ts';
import { parseExchangeName } from '../../core/exchanges/exchange.ts';
import { RoutedHeaders } from '../../core/exchanges/headers-matcher.ts';
import type { Definitions } from '../../core/policies/definitions.ts';
import {
  type ExistingResources,
  planDeadLetters,
} from '../../core/policies/planned-dead-letters.ts';
import type { Policy } from '../../core/policies/policy.ts';
import { isQueueId } from '../../core/queues/queue.ts';
import type { ExchangeEntry } from '../../ports/exchanges.ts';
import type { SuperStreamEntry } from '../../ports/super-streams.ts';
import type { Components } from '../components.ts';
import {
  canRouteToSuperStreams,
  isRoutableSuperStream,
  superStreamNamed,
} from '../exchanges/exchanges.ts';
import { nameRouter } from '../exchanges/open-router.ts';
import { inWaves } from '../shared/in-waves.ts';
import { paced } from '../shared/paced.ts';

/** The distinct names that the sources of one declaration are checked for. */
const NAMES_MAX = 32;
const EXCHANGES_MAX = { declaration: 32, import: 128 };
/** The exchanges among which the bindings of a queue are sought. */
const SEARCHED_EXCHANGES_MAX = 32;
/** Of one exchange. */
const BINDINGS_MAX = 500;
/** The streams and queues among which the queues of a policy are sought. */
const POLICY_RESOURCES_MAX = 1_000;

/** Skips the sources whose target the principal may not know about (SPEC A5). */
export async function checkRoutes(
  components: Components,
  principal: Principal,
  sources: readonly DeadLetterSource[],
): Promise<readonly DeadEndWarning[]> {
  if (sources.length === 0) return [];
  const named = new Set(sources.flatMap((source) => targetName(source) ?? []));
  const names = [...named].filter((name) => mayKnow(principal, name)).slice(0, NAMES_MAX);
  const checked = sources.filter((source) => {
    const name = targetName(source);
    return name === undefined || names.includes(name);
  });
  return await orNothing(async () => {
    const kinds = await loadKinds(components, names);
    // A routing key that names no queue or stream may name an exchange by mistake.
    const starts = names.filter(
      (name) => !kinds.has(name) || checked.some(({ target }) => target.exchange === name),
    );
    const exchanges = await loadReachable(starts, (name, isWithinBound) =>
      isWithinBound(EXCHANGES_MAX.declaration) ? loadExchange(components, name) : UNKNOWN_EXCHANGE,
    );
    return await warningsFor(components, checked, { kinds, exchanges });
  });
}

/** Call once the policy is rolled out, so that its queues have its values. */
export async function checkPolicyRoutes(
  components: Components,
  principal: Principal,
  policy: Policy,
): Promise<readonly DeadEndWarning[]> {
  if (policyTarget(policy) === undefined) return [];
  return await orNothing(async () => {
    const query = { prefix: '', startAfter: '', limit: POLICY_RESOURCES_MAX };
    const queues = (await components.catalog.list(query)).flatMap(({ name, settings }) =>
      settings.queue && maySee(principal, name) ? { name, definition: settings.queue } : [],
    );
    return await checkRoutes(components, principal, policySources(policy, queues));
  });
}

interface StoredResources extends ExistingResources {
  readonly exchanges: readonly ExchangeEntry[];
  readonly superStreams: readonly SuperStreamEntry[];
}

/**
 * Takes the resources that the import has loaded, so it reads only the bindings of the exchanges that it reaches. A
 * resumed import has loaded none, and its first call made the check.
 */
export function checkImportedRoutes(
  components: Components,
  definitions: Definitions,
  existing: StoredResources | undefined,
): Promise<readonly DeadEndWarning[]> {
  return orNothing(async () => {
    if (existing === undefined) return [];
    const routableSuperStreams = (await canRouteToSuperStreams(components))
      ? existing.superStreams
      : undefined;
    const planned = await paced(
      components.clock,
      planDeadLetters(definitions, { ...existing, routableSuperStreams }),
    );
    if (planned === undefined) return [];
    const { sources, topology } = planned;
    const stored = new Map(existing.exchanges.map((entry) => [`${entry.name}`, entry]));
    const starts = sources.flatMap(({ target }) => target.exchange ?? []);
    const reached = await loadReachable(starts, async (name, isWithinBound) => {
      const routes = topology.exchanges.get(name);
      const entry = stored.get(name);
      if (routes === undefined || entry === undefined) return routes;
      const bindings = isWithinBound(EXCHANGES_MAX.import) && (await bindingsOf(components, entry));
      return bindings
        ? { ...routes, bindings: [...routes.bindings, ...bindings] }
        : UNKNOWN_EXCHANGE;
    });
    const exchanges = new Map([...topology.exchanges, ...reached]);
    return await warningsFor(components, sources, { ...topology, exchanges });
  });
}

/** A queue's own bindings can be in any exchange, so they are read only if a warning depends on them. */
async function warningsFor(
  components: Components,
  sources: readonly DeadLetterSource[],
  topology: Topology,
): Promise<readonly DeadEndWarning[]> {
  const warnings = await paced(components.clock, deadEndWarnings(sources, topology));
  const certain = warnings.filter(({ cause }) => cause !== 'own_key_unbound');
  if (certain.length === warnings.length) return warnings;
  const exchanges = await withStoredBindings(components, topology.exchanges);
  if (exchanges === undefined) return certain;
  return await paced(components.clock, deadEndWarnings(sources, { ...topology, exchanges }));
}

/** Undefined if there are too many exchanges or bindings. */
async function withStoredBindings(
  components: Components,
  known: Topology['exchanges'],
): Promise<Topology['exchanges'] | undefined> {
  const query = { prefix: '', startAfter: '', limit: SEARCHED_EXCHANGES_MAX + 1 };
  const entries = await components.exchanges.list(query);
  if (entries.length > SEARCHED_EXCHANGES_MAX) return undefined;
  const stored = await inWaves(entries, (entry) => bindingsOf(components, entry));
  const exchanges = new Map(known);
  for (const [at, { name, settings }] of entries.entries()) {
    const bindings = stored[at];
    if (bindings === undefined) return undefined;
    const routes = known.get(name) ?? { settings, bindings: [] };
    exchanges.set(name, { ...routes, bindings: [...routes.bindings, ...bindings] });
  }
  return exchanges;
}

/** The declaration is valid whatever happens here, and may have been stored already. */
function orNothing(
  check: () => Promise<readonly DeadEndWarning[]>,
): Promise<readonly DeadEndWarning[]> {
  return check().catch(() => []);
}

/** The exchange, or for the default exchange the queue or stream. */
function targetName({ target: { exchange, routingKey } }: DeadLetterSource): string | undefined {
  return exchange !== undefined && isDefaultExchange(exchange) ? routingKey : exchange;
}

/** A publish tells its sender as much: whether the name exists, and whether a message is routed. */
function mayKnow(principal: Principal, name: string): boolean {
  return (
    permits(principal, 'write', name) ||
    readsEverything(principal) ||
    permits(principal, 'administrator')
  );
}

function maySee(principal: Principal, queue: string): boolean {
  return permits(principal, 'read', queue) || permits(principal, 'administrator');
}

async function loadKinds(
  components: Components,
  keys: readonly string[],
): Promise<Topology['kinds']> {
  const message = { keys, headers: new RoutedHeaders(undefined), hold: () => NOT_DELAYED };
  const routed = await nameRouter(components)(message, new Set());
  const found = routed.kind === 'ok' ? routed.destinations : [];
  return new Map(found.map(({ name, id }) => [name, isQueueId(id) ? 'queue' : 'stream']));
}

/** `isWithinBound` counts one read of an exchange, and tells whether there have been at most `max`. */
type ExchangeLoader = (
  name: string,
  isWithinBound: (max: number) => boolean,
) => Promise<ExchangeRoutes | undefined> | ExchangeRoutes;

/** Follows bindings between exchanges, and alternate exchanges. */
async function loadReachable(
  starts: readonly string[],
  load: ExchangeLoader,
): Promise<Topology['exchanges']> {
  const exchanges = new Map<string, ExchangeRoutes>();
  const seen = new Set<string>();
  let reads = 0;
  let pending = new Set(starts);
  while (pending.size > 0) {
    for (const name of pending) seen.add(name);
    const next = await inWaves([...pending], async (name) => {
      const routes = await load(name, (max) => ++reads <= max);
      if (routes) exchanges.set(name, routes);
      return routes ? nextExchanges(routes) : [];
    });
    pending = new Set(next.flat().filter((name) => !seen.has(name)));
  }
  return exchanges;
}

function nextExchanges({ settings, bindings }: ExchangeRoutes): readonly string[] {
  const bound = bindings.flatMap(({ destination: { kind, name } }) =>
    kind === 'exchange' ? name : [],
  );
  return settings.alternateExchange ? [...bound, settings.alternateExchange] : bound;
}

async function loadExchange(
  components: Components,
  name: string,
): Promise<ExchangeRoutes | undefined> {
  const parsed = parseExchangeName(name);
  if (parsed.kind === 'reject') return undefined;
  const entry = await components.exchanges.load(parsed.name);
  const hasPartitions = entry
    ? entry.settings.routesToSuperStream
    : await isRoutableSuperStream(components, parsed.name);
  const superStream = hasPartitions ? await superStreamNamed(components, name) : undefined;
  if (entry === undefined) return superStream && withPartitions(undefined, superStream);
  const bindings = await bindingsOf(components, entry);
  const routes = bindings ? { settings: entry.settings, bindings } : UNKNOWN_EXCHANGE;
  return superStream ? withPartitions(routes, superStream) : routes;
}

/** Undefined if there are too many. */
async function bindingsOf(
  { exchanges }: Components,
  entry: ExchangeEntry,
): Promise<readonly NamedRoute[] | undefined> {
  const query = { prefix: '', startAfter: '', limit: BINDINGS_MAX + 1 };
  const bindings = await exchanges.bindings(entry, query);
  return bindings.length > BINDINGS_MAX ? undefined : bindings;
}
