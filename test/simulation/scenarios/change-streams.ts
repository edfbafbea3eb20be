/** Clients that trim, configure, fence, delete and create streams. */
import { offset, type StreamName } from '../../../lib/core/log/ids.ts';
import type { StreamSettings } from '../../../lib/core/log/settings.ts';
import type { StreamState } from '../../../lib/core/log/stream-state.ts';
import { NO_POLICIES } from '../../../lib/ports/policies.ts';
import { createComponents } from '../../../lib/services/create-components.ts';
import { createLogMetrics } from '../../../lib/services/shared/log-metrics.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { createLocalWaker } from '../../../lib/system/local-waker.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { BODY_BYTES } from '../oracle/message-body.ts';
import type { Service } from './service.ts';
import type { Stage } from './stage.ts';

const TOKENS = [undefined, 'a', 'b'];
const SEGMENT_MESSAGES_END = 6;
const LONG_MESSAGES_END = 10;
const LENGTH_END = 12;
/** Some ages elapse during the scenario, and others only afterwards. */
const AGE_MS_END = 60_000;
const LONG_AGE_MS_END = 5 * 3_600_000;

export async function trim(stage: Stage, purgePercent = 15): Promise<void> {
  const { chance } = stage;
  const tail = await tailOf(stage, stage.stream());
  if (tail === undefined) return;
  const { streamId, first, next } = tail;
  const before = chance.percent(purgePercent)
    ? 'next'
    : offset(first + chance.below(next - first + 1));
  await stage.call(async ({ log }) => log.trim(streamId, before));
}

export async function setToken(stage: Stage): Promise<void> {
  const { chance } = stage;
  const tail = await tailOf(stage, stage.stream());
  if (tail === undefined) return;
  const token = TOKENS[chance.below(TOKENS.length)];
  await stage.call(({ log }) => log.setFencingToken(tail.streamId, token));
}

export async function saveSettings(
  stage: Stage,
  settings: StreamSettings,
  call: Stage['call'] = (work) => stage.call(work),
): Promise<void> {
  const name = stage.stream();
  await call(async ({ catalog }) => {
    const entry = await catalog.load(name);
    if (entry === undefined) return;
    await catalog.saveSettings(entry.streamId, { settings, expected: entry.revision });
  });
}

export async function deleteStream(stage: Stage): Promise<void> {
  const name = stage.stream();
  await stage.call(async ({ catalog }) => {
    const entry = await catalog.load(name);
    // Partitions are deleted with their super stream.
    if (entry?.superStream !== undefined) return;
    if (entry !== undefined) await catalog.remove(name, entry.streamId);
  });
}

export async function createStream(stage: Stage): Promise<void> {
  const name = stage.stream();
  const settings = someSettings(stage);
  await stage.call((service) => declare(service, name, settings));
}

export async function declare(
  { process: { clock, random }, ...store }: Service,
  name: StreamName,
  settings: StreamSettings,
): Promise<void> {
  const waker = createLocalWaker();
  const metrics = createLogMetrics(createPrometheusMeter());
  const defer = (run: () => void) => run();
  const own = { clock, random, metrics, defer };
  // No scenario sets a policy.
  const policies = { load: async () => NO_POLICIES };
  await declareStream(
    createComponents({ store: { ...store, policies, waker }, ...own }),
    name,
    settings,
  );
}

/** Segments that fill after one message, after a few, or never. */
export function someSettings({ chance }: Pick<Stage, 'chance'>): StreamSettings {
  if (chance.percent(20)) return {};
  return { segment_max_bytes: 1 + chance.below(SEGMENT_MESSAGES_END) * BODY_BYTES };
}

/** Segments that pack into several pieces. */
export function longSegments({ chance }: Pick<Stage, 'chance'>): StreamSettings {
  return { segment_max_bytes: 1 + (4 + chance.below(LONG_MESSAGES_END)) * BODY_BYTES };
}

/** One segment per publish, without retention. */
export function shortSegments(): StreamSettings {
  return { segment_max_bytes: 1 };
}

/** Limits of all kinds, or none; segments of a few messages. */
export function someLimits({ chance }: Pick<Stage, 'chance'>): StreamSettings {
  return {
    segment_max_bytes: 1 + chance.below(SEGMENT_MESSAGES_END) * BODY_BYTES,
    ...(chance.percent(50) && {
      max_age: 1 + chance.below(chance.percent(50) ? AGE_MS_END : LONG_AGE_MS_END),
    }),
    ...(chance.percent(40) && { max_length: chance.below(LENGTH_END) }),
    ...(chance.percent(30) && { max_length_bytes: chance.below(LENGTH_END) * BODY_BYTES }),
  };
}

/** Applies random limits to an existing stream, regardless of concurrent updates. */
export function changeLimits(stage: Stage): Promise<void> {
  return saveSettings(stage, someLimits(stage));
}

/** Uses a service that stalls between steps. */
export function changeLimitsSlowly(stage: Stage): Promise<void> {
  return saveSettings(stage, someLimits(stage), (work) => stage.callSlow(work));
}

export function changeSettings(stage: Stage): Promise<void> {
  return saveSettings(stage, someSettings(stage));
}

async function tailOf(stage: Stage, name: StreamName): Promise<StreamState | undefined> {
  const heard = await stage.call(({ log }) => log.tail(name));
  return heard.kind === 'answer' ? heard.result : undefined;
}
