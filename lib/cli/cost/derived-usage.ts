/** Estimates the monthly requests and compute of derived bundles (PROTOCOL R46). Publishes are assumed to arrive at random times. */
import {
  DERIVED_BYTES_MAX,
  DERIVED_REFS,
  DERIVED_SPAN_MS_MAX,
} from '../../stores/aws/streams/placed-refs.ts';
import { CPU_MS, elapsedMs } from './function-cpu.ts';
import { OPERATION_UNITS, sumUnits, type Units } from './operation-units.ts';
import { deviationOf, meanMs, STORE_LATENCY } from './store-latency.ts';
import { publishRate, volumeOf } from './volume.ts';
import type { Workload } from './workload.ts';

export interface DerivedUsage {
  /** The fraction of publishes that are in a derived bundle. */
  readonly share: number;
  readonly units: Units;
  readonly apiSeconds: number;
  /** The objects that a reader of everything no longer requests. */
  readonly savedGets: number;
}

/** The expected maximum of fifteen normal values, in standard deviations. */
const SLOWEST_DEVIATIONS = 1.74;

export function derivedUsage(workload: Workload, isExpress: boolean): DerivedUsage {
  const { batch, messageBytes, memoryMb } = workload;
  const isSmall = DERIVED_REFS * batch * messageBytes <= DERIVED_BYTES_MAX;
  const share = isSmall && !isExpress ? busyShare(publishRate(workload)) : 0;
  const bundles = (share * volumeOf(workload).publishes) / DERIVED_REFS;
  const { s3Get, s3Put } = STORE_LATENCY;
  const readMs = s3Get.medianMs * Math.exp(SLOWEST_DEVIATIONS * deviationOf(s3Get));
  const bundleMs = readMs + meanMs(s3Put) + elapsedMs(DERIVED_REFS * CPU_MS.storeCall, memoryMb);
  return {
    share,
    units: sumUnits([[OPERATION_UNITS.derivedBundle, bundles]]),
    apiSeconds: (bundles * bundleMs) / 1_000,
    savedGets: bundles * (DERIVED_REFS - 1),
  };
}

/** The chance that enough publishes for a bundle arrive within its span, by the Poisson distribution. */
function busyShare(publishesPerSecond: number): number {
  const expected = (publishesPerSecond * DERIVED_SPAN_MS_MAX) / 1_000;
  let chance = Math.exp(-expected);
  let tooFew = 0;
  for (let count = 0; count < DERIVED_REFS; count++) {
    tooFew += chance;
    chance *= expected / (count + 1);
  }
  // Whole percents keep a quiet stream's share at exactly zero.
  return Math.abs(Math.round(100 * (1 - tooFew))) / 100;
}
