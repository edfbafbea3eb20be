/**
 * Request counts, latency and consumed capacity for S3 and DynamoDB. Failed conditions are billed
 * but report no capacity, so the counted write units are slightly below the bill.
 */
import type { Counter, Histogram, Meter } from '../../../ports/meter.ts';

export type AwsService = 'dynamodb' | 's3';

/** `refused` means a failed condition or a missing object. */
export type AwsOutcome = 'done' | 'refused' | 'throttled' | 'conflict' | 'timeout' | 'failed';

export interface OperationMetrics {
  ended(outcome: AwsOutcome, seconds: number): void;
}

export interface AwsMetrics {
  operation(service: AwsService, operation: string): OperationMetrics;
  readonly readUnits: Counter;
  readonly writeUnits: Counter;
  readonly hedgedGets: Counter;
}

const SECONDS_BOUNDS = [0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 15];

/** Call once per meter. */
export function createAwsMetrics(meter: Meter): AwsMetrics {
  const requests = meter.counters({
    name: 'varve_aws_requests_total',
    help: 'AWS requests, including retries, by outcome.',
    labels: ['service', 'operation', 'outcome'],
  });
  const seconds = meter.histograms({
    name: 'varve_aws_request_seconds',
    help: 'Latency of AWS requests, up to the end of the response or the timeout.',
    labels: ['service', 'operation'],
    bounds: SECONDS_BOUNDS,
  });
  return {
    operation: (service, operation) =>
      operationMetrics(seconds.with({ service, operation }), (outcome) =>
        requests.with({ service, operation, outcome }),
      ),
    ...unitCounters(meter),
    hedgedGets: meter.counter({
      name: 'varve_aws_hedged_gets_total',
      help: 'Duplicate GETs sent because the first was slow.',
    }),
  };
}

function unitCounters(meter: Meter): Pick<AwsMetrics, 'readUnits' | 'writeUnits'> {
  const units = meter.counters({
    name: 'varve_aws_consumed_units_total',
    help: 'Capacity units that DynamoDB reported as used.',
    labels: ['kind'],
  });
  return { readUnits: units.with({ kind: 'read' }), writeUnits: units.with({ kind: 'write' }) };
}

/** Creates counters on first use, since most operations only ever see two outcomes. */
function operationMetrics(
  seconds: Histogram,
  counterOf: (outcome: AwsOutcome) => Counter,
): OperationMetrics {
  const counters = new Map<AwsOutcome, Counter>();
  return {
    ended(outcome, took) {
      const counter = counters.get(outcome) ?? counterOf(outcome);
      counters.set(outcome, counter);
      counter.add(1);
      seconds.observe(took);
    },
  };
}
