/**
 * Lets concurrent requests of one process continue one at a time, in the order in which they became ready. Otherwise
 * the order of their calls within one step depends on how many `await`s each passes, which any refactoring changes.
 */
import process from 'node:process';
import { wrapExport } from './wrap-export.ts';

const waiting: (() => void)[] = [];

/** Orders requests wherever several become ready together. Call before importing the program. */
export async function separateRequests(): Promise<void> {
  // The start of a commit.
  wrapExport(
    'lib/stores/aws/publish/commit-stream.ts',
    'commitToStream',
    async (commit, ...args) => {
      await whenAlone();
      return await commit(...args);
    },
  );

  // The deletion of released bodies, which runs beside the close of their plan.
  wrapExport(
    'lib/stores/aws/delayed/delayed-bodies.ts',
    'removeBodies',
    async (remove, ...args) => {
      await whenAlone();
      return await remove(...args);
    },
  );

  // The end of a read of a tail, which requests share.
  const { prototype } = (await import('../../../lib/stores/aws/streams/stream-loader.ts'))
    .StreamLoader;
  const { load } = prototype;
  prototype.load = function (name) {
    return load.call(this, name).finally(whenAlone);
  };

  await separateReceives();
}

/** The receives of a batch are planned while those of the previous batch go on, and all of them leave one write together. */
async function separateReceives(): Promise<void> {
  const { prototype } = (await import('../../../lib/services/groups/receive/receive-planner.ts'))
    .ReceivePlanner;
  const { plan } = prototype;
  prototype.plan = async function (snapshot) {
    const planned = await alone(() => plan.call(this, snapshot));
    if (planned.kind !== 'change') return planned;
    return { ...planned, saved: (view) => alone(() => planned.saved(view)) };
  };
}

/** Starts the work, and later returns its result, when nothing else can run. */
async function alone<Result>(work: () => Result | Promise<Result>): Promise<Result> {
  await whenAlone();
  try {
    return await work();
  } finally {
    await whenAlone();
  }
}

/** Resolves after the earlier callers have run as far as they can. No step of the scheduler ends meanwhile. */
function whenAlone(): Promise<void> {
  return new Promise((resolve) => {
    if (waiting.push(resolve) === 1) afterMicrotasks(releaseFirst);
  });
}

function releaseFirst(): void {
  waiting.shift()?.();
  if (waiting.length > 0) afterMicrotasks(releaseFirst);
}

/** A tick that a microtask requests runs once no microtask is left, and before any `setImmediate`. */
function afterMicrotasks(work: () => void): void {
  queueMicrotask(() => process.nextTick(work));
}
