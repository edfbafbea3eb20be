/** Runs store maintenance every minute. */

import { writeBacklogMetrics } from './backlog-metrics.ts';
import { functionDependencies } from './components.ts';
import { maintainStore } from './maintain-store.ts';
import { startDuringInit } from './runtime.ts';
import { scheduled } from './scheduled.ts';

startDuringInit(functionDependencies);

export const handler = scheduled('maintained', async (dependencies, signal, assistants) => {
  const [{ done, failed, overdueMs }] = await Promise.all([
    maintainStore(dependencies, signal, assistants),
    writeBacklogMetrics(dependencies, signal),
  ]);
  return { done, failed, overdue: { overdue_ms: overdueMs } };
});
