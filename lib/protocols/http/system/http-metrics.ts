/** HTTP metrics. Labels use path templates instead of names, which bounds their cardinality. */
import type { StoredChunk } from '../../../ports/log-store.ts';
import type { Counter, Family, Gauge, Histogram } from '../../../ports/meter.ts';
import type { PrometheusMeter } from '../../../system/prometheus-meter.ts';
import type { ErrorCode } from '../../../wire/error-codes.ts';
import { GroupGauges } from '../groups/group-gauges.ts';
import { READ_FORMATS, type ReadFormat } from '../read/read-format.ts';
import type { BodyBudget } from '../shared/body-budget.ts';

export interface HttpMetrics {
  readonly inFlight: Gauge;
  readonly connections: Gauge;
  /** `template` is an OpenAPI path or {@link NO_ROUTE}. */
  route(template: string): RouteMetrics;
  problem(code: ErrorCode): void;
  read(format: ReadFormat, chunks: readonly Pick<StoredChunk, 'count' | 'bytes'>[]): void;
  /** Refresh before calling `exposition`. */
  readonly groups: GroupGauges;
  exposition(): string;
}

/** The label for unknown paths and malformed requests. */
export const NO_ROUTE = 'none';

/** Other methods share one label, because clients can invent them. */
const METHODS: ReadonlySet<string> = new Set([
  'GET',
  'HEAD',
  'PUT',
  'POST',
  'PATCH',
  'DELETE',
  'OPTIONS',
]);

/** Ranges from a fast publish to the longest poll (SPEC LR1). */
const SECONDS_BOUNDS = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 21];

/** Create only one per meter. */
export function createHttpMetrics(meter: PrometheusMeter, bodies: BodyBudget): HttpMetrics {
  const routes = new Map<string, RouteMetrics>();
  const families = requestFamilies(meter);
  const problems = problemCounters(meter);
  meter.reading(
    {
      name: 'varve_http_held_body_bytes',
      help: 'Bytes reserved for large request bodies.',
      kind: 'gauge',
    },
    bodies.heldBytes,
  );
  return {
    ...gauges(meter),
    read: readCounter(meter),
    problem: (code) => problems(code).add(1),
    groups: new GroupGauges(meter),
    exposition: () => meter.exposition(),
    route(template) {
      return routes.getOrInsertComputed(template, () => new RouteMetrics(template, families));
    },
  };
}

function gauges(meter: PrometheusMeter) {
  return {
    inFlight: meter.gauge({
      name: 'varve_http_requests_in_flight',
      help: 'Requests whose response has not started.',
    }),
    connections: meter.gauge({
      name: 'varve_http_connections',
      help: 'Open connections.',
    }),
  };
}

interface RequestFamilies {
  readonly requests: Family<'route' | 'method' | 'status', Counter>;
  readonly seconds: Family<'route', Histogram>;
}

function requestFamilies(meter: PrometheusMeter): RequestFamilies {
  return {
    requests: meter.counters({
      name: 'varve_http_requests_total',
      help: 'Completed requests.',
      labels: ['route', 'method', 'status'],
    }),
    seconds: meter.histograms({
      name: 'varve_http_request_duration_seconds',
      help: 'Time until the response headers.',
      labels: ['route'],
      bounds: SECONDS_BOUNDS,
    }),
  };
}

/** The series of one route, made when they are first needed. */
export class RouteMetrics {
  readonly #route: string;
  readonly #families: RequestFamilies;
  readonly #requests = new Map<string, Map<number, Counter>>();
  #seconds: Histogram | undefined;

  constructor(route: string, families: RequestFamilies) {
    this.#route = route;
    this.#families = families;
  }

  /** Counts a request without recording a duration. */
  count(method: string, status: number): void {
    const counter = this.#requests.get(method)?.get(status) ?? this.#create(method, status);
    counter.add(1);
  }

  record(method: string, status: number, elapsedMs: number): void {
    this.count(method, status);
    this.#seconds ??= this.#families.seconds.with({ route: this.#route });
    this.#seconds.observe(elapsedMs / 1000);
  }

  #create(rawMethod: string, status: number): Counter {
    const method = METHODS.has(rawMethod) ? rawMethod : 'other';
    const { requests } = this.#families;
    const counter = requests.with({ route: this.#route, method, status: String(status) });
    if (method === 'other') return counter;
    this.#requests.getOrInsert(method, new Map()).set(status, counter);
    return counter;
  }
}

function problemCounters(meter: PrometheusMeter): (code: ErrorCode) => Counter {
  const family = meter.counters({
    name: 'varve_http_problems_total',
    help: 'Errors by code, including errors that end a live read.',
    labels: ['code'],
  });
  const counters = new Map<ErrorCode, Counter>();
  return (code) => {
    const counter = counters.get(code) ?? family.with({ code });
    counters.set(code, counter);
    return counter;
  };
}

function readCounter(meter: PrometheusMeter): HttpMetrics['read'] {
  const messages = meter.counters({
    name: 'varve_read_messages_total',
    help: 'Messages read, by response format.',
    labels: ['format'],
  });
  const bytes = meter.counters({
    name: 'varve_read_bytes_total',
    help: 'Logical bytes read, by response format.',
    labels: ['format'],
  });
  const series = new Map(
    READ_FORMATS.map((format) => {
      return [
        format,
        { messages: messages.with({ format }), bytes: bytes.with({ format }) },
      ] as const;
    }),
  );
  return (format, chunks) => {
    const counters = series.get(format);
    for (const chunk of chunks) {
      counters?.messages.add(chunk.count);
      counters?.bytes.add(chunk.bytes);
    }
  };
}
