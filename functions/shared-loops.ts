/** Moves a loop of `deliver` that has fallen behind to an assistant, until it has caught up (SPEC AS2). */

import type { Assistants, AssistReport } from '../lib/ports/assistants.ts';
import type { Components } from '../lib/services/components.ts';
import {
  type DueWork,
  delayedMessages,
  GROUP_CHECKS,
  SCHEDULES,
  type WorkPass,
} from '../lib/services/scheduled/due-work.ts';
import { TIMER_SHARDS } from '../lib/stores/aws/shared/table-key.ts';
import { linkAbort } from '../lib/wire/linked-abort.ts';

/** A local pass takes no further work after this long, and its loop moves if it is also this late. */
const LATE_MS = 1_000;
/** A release cannot be interrupted, and one to more targets would take `deliver` about a second. */
const LOCAL_TARGETS_MAX = 64;

const SHARDS = Array.from({ length: TIMER_SHARDS }, (_, shard) => shard);

const LOOPS: ReadonlyMap<string, DueWork> = new Map([
  ['schedules', SCHEDULES],
  ['checks', GROUP_CHECKS],
  ...SHARDS.map((shard) => [`delayed-${shard}`, delayedMessages({ shard })] as const),
]);

export interface DeliveryLoops {
  readonly schedules: DueWork;
  /** Together they release all delayed messages. */
  readonly releases: readonly DueWork[];
  readonly checks: DueWork;
}

export function sharedLoops(assistants: Assistants): DeliveryLoops {
  return {
    schedules: shared(assistants, 'schedules'),
    releases: SHARDS.map((shard) =>
      shared(
        assistants,
        `delayed-${shard}`,
        delayedMessages({ shard, targetsMax: LOCAL_TARGETS_MAX }),
      ),
    ),
    checks: shared(assistants, 'checks'),
  };
}

/** `local` does the work for as long as an assistant could take over. */
function shared(assistants: Assistants, loop: string, local = loopNamed(loop)): DueWork {
  const whole = loopNamed(loop);
  return {
    ...whole,
    async run(components, untilMs, signal) {
      if (assistants.free() === 0) return await whole.run(components, untilMs, signal);
      const pass = await runBriefly(components, local, { untilMs, signal });
      // A pass that did nothing would do no better next time.
      const needsHelp = hasBacklog(pass) && (pass.overdueMs > LATE_MS || pass.done === 0);
      const report = needsHelp ? await assistants.run({ job: 'delivery', loop }) : undefined;
      if (report === undefined) return pass;
      return { ...pass, ...withPass(report, pass), isBlocked: report.failed > 0 };
    },
  };
}

async function runBriefly(
  components: Components,
  work: DueWork,
  { untilMs, signal }: { readonly untilMs: number; readonly signal: AbortSignal },
): Promise<WorkPass> {
  const { clock } = components;
  const brief = linkAbort(signal);
  const cancel = clock.alarm(LATE_MS, () => brief.end());
  try {
    return await work.run(components, untilMs, brief.signal);
  } finally {
    cancel();
    brief.end();
  }
}

/** Runs in an assistant. */
export async function catchUp(
  components: Components,
  loop: string,
  signal: AbortSignal,
): Promise<AssistReport> {
  const { clock } = components;
  const work = loopNamed(loop);
  let report: AssistReport = { done: 0, failed: 0, overdueMs: 0 };
  while (!signal.aborted) {
    const pass = await work.run(components, clock.nowMs() + LATE_MS, signal);
    report = withPass(report, pass);
    if (!hasBacklog(pass)) break;
    const gapMs = (pass.nextDueMs ?? 0) - clock.nowMs();
    if (gapMs > 0) await clock.wait(gapMs, signal);
  }
  return report;
}

function hasBacklog({ isBehind, isBlocked }: WorkPass): boolean {
  return isBehind === true && !isBlocked;
}

function withPass(report: AssistReport, { done, failed = 0, overdueMs }: WorkPass): AssistReport {
  return {
    done: report.done + done,
    failed: report.failed + failed,
    overdueMs: Math.max(report.overdueMs, overdueMs),
  };
}

function loopNamed(name: string): DueWork {
  const work = LOOPS.get(name);
  if (work !== undefined) return work;
  const names = [...LOOPS.keys()].join(', ');
  throw new Error(`loop must be one of ${names}, not ${JSON.stringify(name)}`);
}
