/** Finds what would lower a workload's bill. */
import { capacityWarnings } from './ceilings.ts';
import { varveBill } from './varve-bill.ts';
import { batchMax, requestMessagesMax, type Workload } from './workload.ts';

/** A smaller saving is within the error of the estimate. */
export const SAVING_MIN = 0.05;
const LARGE_BATCH = 100;
const POLL_MS = 1_000;

export interface Saving {
  /** The change, with its flag and its drawback. */
  readonly text: string;
  readonly usd: number;
}

interface Change {
  readonly text: string;
  readonly workload: Workload;
}

/** None of them changes what producers send. */
function settingChanges(workload: Workload): readonly Change[] {
  const { push } = workload;
  const larger = push && {
    ...push,
    mayGrow: false,
    batchSize: Math.max(push.batchSize, LARGE_BATCH),
  };
  const units = workload.provisioned ? ', and needs more table_write_units first' : '';
  const inTable = `which keeps recent bodies in the table and its backups${units}`;
  return [
    {
      text: `auto_express: all (--auto-express all), ${inTable}`,
      workload: { ...workload, autoExpress: 'all' },
    },
    {
      text: `storage_class: express (--express), ${inTable}`,
      workload: { ...workload, express: true },
    },
    {
      text: 'a provisioned table (--provisioned), if the load is steady',
      workload: { ...workload, provisioned: true },
    },
    {
      text: `a batch_size of ${LARGE_BATCH} for each target (--push-batch ${LARGE_BATCH}), if its calls then take no longer`,
      workload: { ...workload, ...(larger && { push: larger }) },
    },
    {
      text: 'polling instead of waiting (no --long-poll), which adds up to one interval of latency',
      workload: { ...workload, longPoll: false },
    },
    {
      text: 'one poll a second (--read-every 1s), which adds up to a second of latency',
      workload: { ...workload, readEveryMs: Math.max(workload.readEveryMs, POLL_MS) },
    },
    {
      text: 'undelete_days: 1 (--undelete-days 1), which limits a restore to the last day',
      workload: { ...workload, undeleteDays: Math.min(workload.undeleteDays, 1) },
    },
  ];
}

export function bestSetting(workload: Workload): Saving | undefined {
  return cheapest(workload, settingChanges(workload));
}

/** Delayed messages are left out, because a batch of them is priced as if they were due together. */
export function batchingSaving(workload: Workload): Saving | undefined {
  const batch = Math.min(LARGE_BATCH, batchMax(workload), requestMessagesMax(workload));
  if (workload.delayed || batch <= workload.batch) return undefined;
  const text = `${batch} messages in each publish (--batch ${batch})`;
  return cheapest(workload, [{ text, workload: { ...workload, batch } }]);
}

/** Leaves out a change that would exceed a further ceiling. */
function cheapest(workload: Workload, changes: readonly Change[]): Saving | undefined {
  const usdMax = varveBill(workload).usd * (1 - SAVING_MIN);
  const warnings = capacityWarnings(workload).length;
  return changes
    .filter((change) => capacityWarnings(change.workload).length <= warnings)
    .map(({ text, workload: changed }) => ({ text, usd: varveBill(changed).usd }))
    .filter(({ usd }) => usd <= usdMax)
    .toSorted((one, other) => one.usd - other.usd)[0];
}
