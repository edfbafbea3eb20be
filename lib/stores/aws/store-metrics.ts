/** Counters for data loss, commit recovery, express storage and derived bundles, and the gauge of the table's layout. */
import type { LayoutState } from '../../core/layout.ts';
import type { Counter, Meter } from '../../ports/meter.ts';

export interface StoreMetrics {
  readonly lostObjects: Counter;
  readonly auditErrors: Counter;
  readonly expressWrites: Counter;
  readonly derivedBundles: { readonly written: Counter; readonly abandoned: Counter };
  readonly lostResponses: { readonly [Outcome in RecoveryOutcome]: Counter };
}

/** The recovered outcome of a commit whose response was lost. */
export type RecoveryOutcome = 'stored' | 'absent' | 'unknown';

export function createStoreMetrics(meter: Meter): StoreMetrics {
  const recoveries = meter.counters({
    name: 'varve_lost_answers_total',
    help: 'Commits whose response was lost, by recovered outcome.',
    labels: ['outcome'],
  });
  const derivedBundles = meter.counters({
    name: 'varve_aws_derived_bundles_total',
    help: 'Derived bundles of busy streams: written, or abandoned because S3 failed or was slow.',
    labels: ['outcome'],
  });
  return {
    lostObjects: meter.counter({
      name: 'varve_lost_objects_total',
      help: 'Reads that met messages whose loss was accepted.',
    }),
    auditErrors: meter.counter({
      name: 'varve_audit_faults_total',
      help: 'Corrupt or missing data found by reads and background sampling.',
    }),
    expressWrites: meter.counter({
      name: 'varve_aws_express_writes_total',
      help: 'Commits written to the table instead of S3.',
    }),
    derivedBundles: {
      written: derivedBundles.with({ outcome: 'written' }),
      abandoned: derivedBundles.with({ outcome: 'abandoned' }),
    },
    lostResponses: {
      stored: recoveries.with({ outcome: 'stored' }),
      absent: recoveries.with({ outcome: 'absent' }),
      unknown: recoveries.with({ outcome: 'unknown' }),
    },
  };
}

export function showLayout(meter: Meter, read: () => LayoutState | undefined): void {
  const metric = {
    name: 'varve_aws_table_layout',
    help: 'The layout of the table (version), the newest one in use (writable), and that of this build (supported).',
  };
  meter.readings({ ...metric, kind: 'gauge', labels: ['kind'] }, () => {
    const state = read();
    if (state === undefined) return [];
    const kinds = ['version', 'writable', 'supported'] as const;
    return kinds.map((kind) => ({ labels: { kind }, value: state[kind] }));
  });
}
