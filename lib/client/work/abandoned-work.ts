/**
 * Ends a Lambda instance whose handlers outlive their call (SPEC LR18). Lambda freezes an instance after its response,
 * so they would resume during a later call. After an exit, it starts a new process.
 */

import type { Warn } from '../shared/options.ts';
import type { Timer } from '../shared/timer.ts';
import { nodeProcess } from '../transport/node-types.ts';

export interface RunningHandler {
  readonly offset: number;
  /** Whether later messages must wait for this one. */
  readonly isOrdered: boolean;
  /** Never rejects. */
  readonly ended: Promise<void>;
}

interface Process {
  readonly env?: Readonly<Record<string, string | undefined>>;
  exit(code: number): void;
}

/** Shared by all handlers of the process, as its connections are. */
const abandoned = new Set<RunningHandler>();

/** Call at the start of each call. Undefined where nothing may restart the process. */
export function lambdaGuard(timer: Timer, warn: Warn): InstanceGuard | undefined {
  const host: Process | undefined = nodeProcess();
  return host && restartsAfterExit(host) ? new InstanceGuard(host, timer, warn) : undefined;
}

/** Only Lambda's runtime does. A function's name proves nothing, because unit tests and local tools set it too. */
function restartsAfterExit(host: Process): boolean {
  try {
    // On Managed Instances, an exit ends a worker thread with its other calls, and none replaces it.
    if (host.env?.['AWS_LAMBDA_MAX_CONCURRENCY']) return false;
    const { AWS_LAMBDA_RUNTIME_API: api, AWS_EXECUTION_ENV: runtime } = host.env ?? {};
    return Boolean(api || runtime?.startsWith('AWS_Lambda_'));
  } catch {
    // Deno refuses to read variables without a permission.
    return false;
  }
}

export class InstanceGuard {
  readonly #host: Process;
  readonly #timer: Timer;
  readonly #warn: Warn;
  readonly #earlier: readonly RunningHandler[] = [...abandoned];

  constructor(host: Process, timer: Timer, warn: Warn) {
    this.#host = host;
    this.#timer = timer;
    this.#warn = warn;
  }

  /** Takes the handlers that ran when the call timed out. Returns only if the call may respond. */
  async abandon(running: readonly RunningHandler[], graceMs: number): Promise<void> {
    for (const handler of running) {
      abandoned.add(handler);
      void handler.ended.then(() => abandoned.delete(handler));
    }
    const ordered = running.filter(({ isOrdered }) => isOrdered);
    if (ordered.length > 0) await this.#waitFor(ordered, graceMs);
    this.#exitIfRunning(ordered, 'could resume after later messages');
    this.#exitIfRunning(this.#earlier, 'a further call has timed out beside it');
  }

  #waitFor(handlers: readonly RunningHandler[], ms: number): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#timer.after(ms, resolve);
      void Promise.all(handlers.map(({ ended }) => ended)).then(() => {
        cancel();
        resolve();
      });
    });
  }

  #exitIfRunning(handlers: readonly RunningHandler[], risk: string): void {
    const running = handlers.find((handler) => abandoned.has(handler));
    if (running === undefined) return;
    try {
      this.#warn(
        `ending this Lambda instance, because the handler of offset ${running.offset} still runs after its timeout, and ${risk}; pass the handler's signal to slow calls, or give them a shorter timeout, and raise the target's and the function's timeout if its cleanup is slow`,
      );
    } finally {
      this.#host.exit(1);
    }
  }
}
