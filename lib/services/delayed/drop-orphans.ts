/** Drops the delayed messages of deleted targets as part of maintenance, and counts them and expired streams (SPEC L12, T21). */
import type { Maintenance } from '../../ports/maintenance.ts';
import type { Components } from '../components.ts';

/** A busy stage's maintenance lasts until its deadline, so after this long the removal runs beside it. */
const WAIT_MS_MAX = 10_000;

export function withOrphanRemoval(
  maintenance: Maintenance,
  { timers, metrics, clock }: Pick<Components, 'timers' | 'metrics' | 'clock'>,
): Maintenance {
  const dropped = (count: number): void => {
    metrics.releasedMessages.add(count);
    metrics.reportDrop({ reason: 'target_deleted', count, delayed: true });
  };
  return {
    ...(maintenance.onRequest && { onRequest: maintenance.onRequest.bind(maintenance) }),
    async run(signal) {
      let removal: Promise<void> | undefined;
      const removeOnce = async (isIdle: boolean): Promise<void> => {
        if (!signal.aborted) removal ??= timers.dropOrphans({ dropped, signal, isIdle });
        await removal;
      };
      // The call after maintenance throws its failure.
      const cancel = clock.alarm(WAIT_MS_MAX, () => void Promise.allSettled([removeOnce(false)]));
      const running = maintenance.run(signal);
      await Promise.allSettled([running]);
      cancel();
      // A function must not return while the removal is still running.
      await Promise.allSettled([removal]);
      const report = await running;
      if (report.expired) metrics.expiredStreams.add(report.expired);
      await removeOnce(report.done + report.failed === 0);
      return report;
    },
  };
}
