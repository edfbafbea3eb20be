/** `varve cost`: estimates a workload's monthly cost on Varve and other services, at published prices. */
import { peerBills } from './peer-bills.ts';
import { costReport, warningReport } from './report.ts';
import { varveBill } from './varve-bill.ts';
import type { Workload } from './workload.ts';

interface CostOptions {
  readonly workload: Workload;
  /** Warnings then go to standard error. */
  readonly json: boolean;
}

export function runCost(
  { workload, json }: CostOptions,
  { stdout, stderr }: Pick<NodeJS.Process, 'stdout' | 'stderr'>,
): void {
  const bills = { workload, varve: varveBill(workload), peers: peerBills(workload) };
  stdout.write(json ? `${JSON.stringify(bills)}\n` : costReport(workload));
  if (json) stderr.write(warningReport(workload));
}
