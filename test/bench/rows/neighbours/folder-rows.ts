/** What each operation on a large folder does to a quiet neighbour, and whether that is a fault. */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { callerOf } from '../../../support/busy-folder.ts';
import { startServerProcess } from '../../../support/server-process.ts';
import { timeOf } from '../../cpu-time.ts';
import { median } from '../../load.ts';
import type { Result } from '../../results.ts';
import { BASELINE } from '../../rounds.ts';
import {
  FOLDER_KINDS,
  type FolderKind,
  type Operation,
  type Subject,
} from './folder-operations.ts';
import { type Activity, type Neighbour, type Sample, startNeighbour } from './quiet-neighbour.ts';

const LATE_MS_MAX = 2_000;
const BLOCKED_MS_MAX = 250;
const GROWTH_MAX = 20;
const AFTERMATH_MS_MAX = 60_000;
/** A shorter operation is mostly overhead and noise. */
const COMPARED_MS_MIN = 25;
const WINDOW_MS = 1_000;
const WARM_UP_MS = 3_000;

interface Place {
  readonly folder: string;
  readonly under?: readonly string[];
  /** The server of another checkout. */
  readonly baseline?: string;
}

interface Trial extends Place {
  readonly kind: FolderKind;
  readonly entry: string | undefined;
  readonly quick: boolean;
}

interface Observation {
  readonly ms: number;
  readonly cpuMs: number;
  readonly usualMs: number;
  readonly aftermathMs: number;
  /** During the operation and its aftermath. */
  readonly samples: readonly Sample[];
  readonly own: Result['figures'] | undefined;
}

const rowOf = ({ name }: Operation): string => `neighbours: folder, ${name}`;

export async function* measureFolderNeighbours(
  place: Place,
  { only, quick }: { readonly only: string; readonly quick: boolean },
): AsyncGenerator<Result> {
  const contenders = [['varve'], ...(place.baseline ? [[BASELINE, place.baseline]] : [])];
  for (const whole of FOLDER_KINDS) {
    const operations = whole.operations.filter((operation) =>
      whole.isOptional ? rowOf(operation) === only : rowOf(operation).includes(only),
    );
    if (operations.length === 0) continue;
    for (const [contender, entry] of contenders)
      yield* measureKind(contender, { ...place, kind: { ...whole, operations }, entry, quick });
  }
}

/** Each size has a line of figures, and the last one is followed by the verdict. */
async function* measureKind(contender: string, trial: Trial): AsyncGenerator<Result> {
  const { kind, quick } = trial;
  const sizes = quick ? kind.quickSizes : kind.sizes;
  const bySize: (readonly Observation[])[] = [];
  for (const size of sizes) bySize.push(await observeAll(trial, size));
  for (const [index, operation] of kind.operations.entries()) {
    const row = rowOf(operation);
    const observations = bySize.map((all) => all[index]);
    for (const [at, observation] of observations.entries())
      yield {
        row: `${row}, ${sizes[at]} ${kind.unit}`,
        contender,
        figures: figuresOf(observation),
      };
    const faults = faultsOf(observations);
    const verdict = faults.length === 0 ? 'no fault' : `FAULT: ${faults.join('; ')}`;
    yield { row, contender, figures: {}, missing: verdict };
  }
}

async function observeAll(trial: Trial, size: number): Promise<readonly Observation[]> {
  const { kind, under, entry, quick } = trial;
  const folder = await mkdtemp(join(trial.folder, 'neighbours-'));
  await using resources = new AsyncDisposableStack();
  resources.defer(() => rm(folder, { recursive: true }));
  kind.seed?.(folder, size);
  const server = await startServerProcess({ data: folder, under, entry });
  resources.defer(() => server.end());
  const subject: Subject = {
    call: callerOf(server.url),
    folder,
    size,
    timeScale: quick ? 0.05 : 1,
  };
  await kind.fill?.(subject);
  const neighbour = await startNeighbour(server.url);
  resources.defer(async () => void (await neighbour.stop()));
  await wait(quick ? 0 : WARM_UP_MS);
  await watch(neighbour);
  const usualMs = median(timesOf(await watch(neighbour), 'publish'));
  const observations: Observation[] = [];
  for (const operation of kind.operations) {
    let own: Observation['own'];
    const { seconds, cpuMicroseconds } = await timeOf(server.pid, async () => {
      own = await operation.run(subject);
    });
    const aftermath = await untilCalm(neighbour, usualMs);
    observations.push({
      ...aftermath,
      ms: seconds * 1_000,
      cpuMs: cpuMicroseconds / 1_000,
      usualMs,
      own,
    });
  }
  return observations;
}

async function watch(neighbour: Neighbour): Promise<readonly Sample[]> {
  await wait(WINDOW_MS);
  return await neighbour.take();
}

/** The harm has ended once a window's median publish is within twice the usual time, plus 10 ms. */
async function untilCalm(
  neighbour: Neighbour,
  usualMs: number,
): Promise<Pick<Observation, 'samples' | 'aftermathMs'>> {
  const samples = [...(await neighbour.take())];
  for (let aftermathMs = 0; ; aftermathMs += WINDOW_MS) {
    const window = await watch(neighbour);
    samples.push(...window);
    const publishes = timesOf(window, 'publish');
    const isCalm = publishes.length > 0 && median(publishes) <= 2 * usualMs + 10;
    if (isCalm || aftermathMs > AFTERMATH_MS_MAX) return { samples, aftermathMs };
  }
}

function timesOf(samples: readonly Sample[], wanted?: Activity): number[] {
  return samples.filter(({ activity }) => activity === (wanted ?? activity)).map(({ ms }) => ms);
}

const slowest = (samples: readonly Sample[], activity?: Activity): number =>
  Math.max(0, ...timesOf(samples, activity));

/** The server's CPU time includes the neighbour's requests. */
function figuresOf({
  ms,
  cpuMs,
  usualMs,
  aftermathMs,
  samples,
  own,
}: Observation): Result['figures'] {
  return {
    'operation ms': ms,
    'server CPU ms': cpuMs,
    'usual publish ms': usualMs,
    'median publish ms': median(timesOf(samples, 'publish')),
    'slowest ping ms': slowest(samples, 'ping'),
    'slowest publish ms': slowest(samples, 'publish'),
    'slowest request ms': slowest(samples),
    refused: samples.filter(({ isRefused }) => isRefused).length,
    'aftermath s': aftermathMs / 1_000,
    ...own,
  };
}

/** A ping waits for the event loop, and a publish also waits for the writer. */
function faultsOf(observations: readonly Observation[]): readonly string[] {
  const samples = observations.flatMap((observation) => observation.samples);
  const [small, large = small] = observations.map(({ ms }) => Math.max(ms, COMPARED_MS_MIN));
  const isLoopBlocked = slowest(samples, 'ping') > BLOCKED_MS_MAX;
  const faults = {
    'the neighbour was refused': samples.some(({ isRefused }) => isRefused),
    'the neighbour was over 2 s late': slowest(samples) > LATE_MS_MAX,
    'the event loop was blocked for over 250 ms': isLoopBlocked,
    'the writer was blocked for over 250 ms':
      !isLoopBlocked && slowest(samples, 'publish') > BLOCKED_MS_MAX,
    'ten times the size took over twenty times as long': large > GROWTH_MAX * small,
    'the harm outlasted the load by a minute': observations.some(
      ({ aftermathMs }) => aftermathMs > AFTERMATH_MS_MAX,
    ),
  };
  return Object.keys(faults).filter((fault) => faults[fault]);
}
