/** Triggers garbage collection where V8's own schedule wastes memory or time. */
import { createHook } from 'node:async_hooks';
import { performance } from 'node:perf_hooks';
import { nextTick } from 'node:process';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const MIB = 1024 * 1024;
const INTERVAL_MS = 2_000;

const BUSY_SHARE_MAX = 0.1;
/** Below this share, the process can afford the several passes that also shrink the young generation. */
const IDLE_SHARE_MAX = 0.005;
/** Less is not worth a pause. */
const GAIN_BYTES_MIN = 8 * MIB;
/** The same under light load, where a pause delays requests. */
const LOADED_GAIN_BYTES_MIN = 64 * MIB;
/** 30 s. Collecting between bursts would also discard the compiled code that the next one needs. */
const QUIET_INTERVALS_MIN = 15;
/** Buffers are freed after a collection, and the allocator releases pages later still. */
const FRUITLESS_MAX = 4;

const BUFFER_BYTES_MAX = 16 * MIB;
const THREAD_BUFFER_BYTES_MAX = 4 * MIB;
/** Spares most small requests the check. Filling a large buffer takes longer than this. */
const BUFFER_CHECK_MS = 2;
const SMALL_HEAP_BYTES_MAX = 48 * MIB;
/** The most that V8 would choose itself. */
const SMALL_HEAP_GROWTH_PERCENT = 300;
const OVERLOAD_GROWTH = 1.3;

/** Returns a function to call before work that may allocate large buffers. Does not keep the process alive. */
export function startGarbageCollection(residentBytes: () => number): () => void {
  keepTickShape();
  const collect = exposeCollector();
  const collectIfIdle = createIdleCollector({
    collect,
    residentBytes,
    busyShare: createLoadMeter(),
  });
  const adjustGrowth = createGrowthControl();
  adjustGrowth();
  setInterval(() => {
    adjustGrowth();
    collectIfIdle();
  }, INTERVAL_MS).unref();
  return createBufferCollector(collect);
}

const keptTicks: object[] = [];

/**
 * A collection while no tick is pending frees the shape of Node's tick objects. From then on V8 builds each one in its
 * runtime, which makes every tick five times slower and a small request about 7%. A hook is the only way to reach one.
 */
function keepTickShape(): void {
  const hook = createHook({
    trackPromises: false,
    init: (...[, , , tick]) => keptTicks.push(tick),
  }).enable();
  nextTick(() => {});
  hook.disable();
}

function exposeCollector(): NodeJS.GCFunction {
  // The flag exposes `gc` only in contexts created afterwards.
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}

/** For a worker thread. Its heap is small, so it can afford to free buffers sooner than the main thread. */
export function createThreadCollector(): () => void {
  return createBufferCollector(exposeCollector(), THREAD_BUFFER_BYTES_MAX);
}

/**
 * Input that waits for its turn survives minor collections, so V8 would fill a young generation of 128 MiB and keep
 * about as much old garbage. Call the result often during an overload, which then trades some speed for memory.
 */
export function createOverloadCollector(): () => void {
  const collect = exposeCollector();
  const usedBytes = () => {
    const { used_heap_size, external_memory } = getHeapStatistics();
    return used_heap_size + external_memory;
  };
  let [afterMinor, afterMajor] = [0, Number.POSITIVE_INFINITY];
  return () => {
    const bytes = usedBytes();
    afterMinor = Math.min(afterMinor, bytes);
    if (bytes - afterMinor < BUFFER_BYTES_MAX) return;
    const isMajor = afterMinor > afterMajor * OVERLOAD_GROWTH;
    collect({ type: isMajor ? 'major' : 'minor' });
    afterMinor = usedBytes();
    afterMajor = isMajor ? afterMinor : Math.min(afterMajor, afterMinor);
  };
}

/** Returns the event loop's utilization since the previous call. */
function createLoadMeter(): () => number {
  let last = performance.eventLoopUtilization();
  return () => {
    const before = last;
    last = performance.eventLoopUtilization();
    return performance.eventLoopUtilization(last, before).utilization;
  };
}

interface IdleCollectorOptions {
  readonly collect: NodeJS.GCFunction;
  residentBytes(): number;
  busyShare(): number;
}

/**
 * V8 collects on allocation, so an idle process would keep the garbage of its start, or hundreds of MiB after a burst.
 * A collection blocks for up to 150 ms. Call the result once per interval.
 */
export function createIdleCollector(options: IdleCollectorOptions): () => void {
  const { collect, residentBytes, busyShare } = options;
  /** The baseline: resident size after collections stopped freeing memory. */
  let neededBytes = 0;
  let lastBytes = residentBytes();
  let fruitless = 0;
  /** Undefined during the first interval, whose load is the start itself. */
  let quietIntervals: number | undefined;
  return () => {
    const share = busyShare();
    const held = residentBytes();
    if (quietIntervals === undefined) quietIntervals = QUIET_INTERVALS_MIN;
    else quietIntervals = share <= BUSY_SHARE_MAX ? quietIntervals + 1 : 0;
    fruitless = lastBytes - held < GAIN_BYTES_MIN ? fruitless + 1 : 0;
    lastBytes = held;
    const isIdle = share <= IDLE_SHARE_MAX;
    const gainMin = isIdle ? GAIN_BYTES_MIN : LOADED_GAIN_BYTES_MIN;
    const isQuiet = share <= BUSY_SHARE_MAX && quietIntervals >= QUIET_INTERVALS_MIN;
    if (!isQuiet || held < neededBytes + gainMin) fruitless = 0;
    else if (fruitless > FRUITLESS_MAX) neededBytes = held;
    else if (isIdle) collect({ type: 'major', flavor: 'last-resort' });
    else collect();
    // Discarded, so that a collection does not count as load.
    busyShare();
  };
}

/**
 * Buffers count as growth of the heap but rarely cause a minor collection. V8 would therefore run a full collection for
 * every 20 MiB of pages or request bodies, which takes longer than filling them. A minor collection frees them sooner.
 */
function createBufferCollector(
  collect: NodeJS.GCFunction,
  bytesMax = BUFFER_BYTES_MAX,
): () => void {
  /** The lowest size since the last collection, which frees buffers in the background. */
  let lowestBytes = Number.POSITIVE_INFINITY;
  let checkedMs = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs - checkedMs < BUFFER_CHECK_MS) return;
    checkedMs = nowMs;
    const bytes = getHeapStatistics().external_memory;
    lowestBytes = Math.min(lowestBytes, bytes);
    if (bytes - lowestBytes < bytesMax) return;
    collect({ type: 'minor' });
    lowestBytes = getHeapStatistics().external_memory;
  };
}

/** Lets a small heap grow far enough for those minor collections to come first. 0 restores V8's own choice. */
function createGrowthControl(): () => void {
  let current = 0;
  return () => {
    const isSmall = getHeapStatistics().used_heap_size < SMALL_HEAP_BYTES_MAX;
    const percent = isSmall ? SMALL_HEAP_GROWTH_PERCENT : 0;
    if (percent !== current) setFlagsFromString(`--heap-growing-percent=${percent}`);
    current = percent;
  };
}
