/** The API on the AWS store in memory, whose objects can be taken away and brought back. */
import { onTestFinished } from 'vitest';
import { createAwsContext } from '../../../lib/stores/aws/create-context.ts';
import { createAwsAudit } from '../../../lib/stores/aws/maintenance/audit-store.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createSystemRandom } from '../../../lib/system/system-random.ts';
import { createMemoryObjects } from '../../simulation/memory-objects.ts';
import { createMemoryTable } from '../../simulation/memory-table.ts';
import { createApi } from '../api.ts';

export const HOUR_MS = 3_600_000;

export function openBucketApi() {
  const aws = { table: createMemoryTable(), objects: createMemoryObjects() };
  const { objects } = aws;
  const open = (options = {}) => {
    const opened = createApi({ store: 'aws', aws, ...options });
    onTestFinished(() => opened.close());
    return opened;
  };
  const api = open();
  const namesWith = (part: string) => objects.names().filter((name) => name.includes(part));
  return {
    api,
    ...aws,
    namesWith,
    /** An instance with empty caches, an hour later. */
    later: () => open({ startMs: api.clock.nowMs() + HOUR_MS }),
    /** Returns the function that brings the objects back. */
    async takeAway(part: string): Promise<() => Promise<void>> {
      const names = namesWith(part);
      const contents = await Promise.all(names.map((name) => objects.get(name)));
      await objects.deleteMany(names);
      return async () => {
        for (const [at, name] of names.entries()) await objects.put(name, contents[at]);
      };
    },
    /** Returns the findings. */
    async audit({ skips = false, stream = undefined } = {}): Promise<string[]> {
      const findings = [];
      const found = ({ what }) => findings.push(what);
      const context = createAwsContext({
        ...{ ...aws, clock: api.clock, random: createSystemRandom() },
        ...{ meter: createPrometheusMeter(), telemetry: api.http.telemetry },
      });
      const watcher = { found, progress() {}, ...(skips && { skipped: found }) };
      await createAwsAudit(context).run(watcher, new AbortController().signal, stream);
      return findings;
    },
  };
}
