/** Runs timed deliveries every minute, and on demand for messages that are due sooner. */
import { REPORT_EVERY_MS, reportTargets } from '../lib/services/push/report-targets.ts';
import { functionDependencies } from './components.ts';
import { deliverMessages } from './deliver-messages.ts';
import { startDuringInit } from './runtime.ts';
import { scheduled } from './scheduled.ts';

/** By then a run has listed the push wake-ups. A busy one has no time left at its end. */
const REPORT_AFTER_MS = 5_000;

let reportedMs = Number.NEGATIVE_INFINITY;

startDuringInit(functionDependencies);

export const handler = scheduled('delivered', async (dependencies, signal, assistants) => {
  const { clock } = dependencies.components;
  const delivered = new AbortController();
  const reported = clock.wait(REPORT_AFTER_MS, delivered.signal).then(async () => {
    // Runs on demand can follow each other closely.
    if (Math.abs(clock.nowMs() - reportedMs) < REPORT_EVERY_MS / 2) return;
    reportedMs = clock.nowMs();
    const isComplete = await reportTargets(dependencies, signal);
    if (!isComplete) dependencies.telemetry.warn('push_report_incomplete', {});
  });
  try {
    return await deliverMessages(dependencies, signal, assistants);
  } finally {
    delivered.abort();
    await reported;
  }
});
