/** Runs every row with every contender in sequence, so that nothing else runs during a measurement. */

import { measureBeside } from './baseline.ts';
import type { Contender } from './contender.ts';
import type { Field } from './contenders/start-all.ts';
import type { RowOptions } from './load.ts';
import { memoryOf } from './memory.ts';
import type { Result } from './results.ts';
import { describeFailure, type Entry, type RoundOptions, runRounds } from './rounds.ts';
import { batchesTrial, fillUp } from './rows/batches.ts';
import { catchUpTrial, jsonParseTrial } from './rows/catch-up.ts';
import { measureFilteredHistory } from './rows/filtered-history.ts';
import { measureActiveKeyHistory, measureKeyHistory } from './rows/key-history.ts';
import { latencyTrial } from './rows/latency.ts';
import { measureProjections } from './rows/projections.ts';
import { singlesTrial } from './rows/singles.ts';
import { measureTrace } from './rows/trace.ts';

export interface RunOptions extends RowOptions {
  /** The rounds of a comparison of publishes. Catch-up has `runs` rounds. */
  readonly rounds: number;
  /** The messages that Varve's catch-up reads. Peers read as many as they wrote in the same time. */
  readonly catchUp: number;
  /** The number of messages in the filtered history. */
  readonly history: number;
  /** Words that select the rows to run. Empty for all. */
  readonly only: string;
  tell(result: Result): void;
  progress(text: string): void;
}

type Figures = Result['figures'];
type Step = { readonly row: string; readonly contender: string; run(): Promise<Figures> };
/** A row of Varve alone, which starts its own server. */
type OwnStep = { readonly row: string; runOwn(place: Field['place']): Promise<Figures> };
type Comparison = RoundOptions & { readonly entries: readonly Entry[] };

const FILL_SECONDS_MAX = 30;
export const RANDOM = ' of random bytes';

export async function runRows(field: Field, options: RunOptions): Promise<readonly Result[]> {
  const results: Result[] = [];
  const add = (result: Result) => {
    results.push(result);
    options.tell(result);
  };
  const isText = typeof field.place.bodies[0] === 'string';
  for (const step of isText ? steps(field, options) : bulkComparisons(field, options, RANDOM)) {
    const measured =
      'entries' in step ? await compare(step, options) : await runStep(step, field, options);
    measured.forEach(add);
  }
  for (const { name, why } of field.missing) {
    add({ row: 'all rows', contender: name, figures: {}, missing: `missing: ${why}` });
  }
  return results;
}

async function compare({ entries, ...rounds }: Comparison, options: RunOptions) {
  const selected = entries.filter(({ row }) => row.includes(options.only));
  if (selected.length > 0) options.progress(selected[0].row);
  return await runRounds(selected, rounds);
}

async function runStep(step: Step | OwnStep, { varve, place }: Field, options: RunOptions) {
  const { row, contender = varve.name, run, runOwn } = step;
  if (!row.includes(options.only)) return [];
  options.progress(`${row}, ${contender}`);
  if (runOwn) return await measureBeside(row, place, runOwn);
  try {
    return [{ row, contender, figures: await run() }];
  } catch (error) {
    const missing = describeFailure(error, contender !== varve.name);
    return [{ row, contender, figures: {}, missing }];
  }
}

function* steps(field: Field, options: RunOptions): Generator<Step | OwnStep | Comparison> {
  const { varve, peers } = field;
  const all = [varve, ...peers];
  yield* all.map((contender) => memoryStep('memory idle', contender));
  yield* publishComparisons(field, options);
  yield* bulkComparisons(field, options, '');
  for (const followers of [1, 100]) yield followerComparison(field, followers, options);
  yield* all.map((contender) => memoryStep('memory loaded', contender));
  yield {
    row: `filtered history: 1 000 of ${options.history} messages of 1 KiB, in 100 runs`,
    runOwn: (place) =>
      measureFilteredHistory({
        ...place,
        messages: options.history,
        progress: options.progress,
      }),
  };
  yield {
    row: `projections of ${options.catchUp} messages of 256 B`,
    runOwn: (place) => measureProjections({ ...place, messages: options.catchUp }),
  };
  yield {
    row: `a key's history in ${2 * options.catchUp} messages of 100000 keys`,
    runOwn: (place) => measureKeyHistory({ ...place, messages: 2 * options.catchUp }),
  };
  yield {
    row: `a key's history in an active segment of ${options.catchUp / 50} single commits`,
    runOwn: (place) => measureActiveKeyHistory({ ...place, messages: options.catchUp / 50 }),
  };
  yield {
    row: `trace: one key among ${options.catchUp} packed messages of 256 B`,
    runOwn: (place) => measureTrace({ ...place, messages: options.catchUp }),
  };
}

function entryOf({ name, pid }: Pick<Contender, 'name' | 'pid'>, row: string, open: Entry['open']) {
  return { row, contender: name, pid, isPeer: name !== 'varve', open };
}

/** A JIT compiler needs a few seconds of load. */
function publishRounds({ rounds }: RunOptions): RoundOptions {
  return { rounds, warmUps: Math.ceil(rounds / 3) };
}

function* publishComparisons({ varve, baselines, peers }: Field, options: RunOptions) {
  for (const lanes of [1, 64, 256]) {
    const row = `single publishes of 256 B, ${lanes} in flight`;
    const entries = [...baselines, varve, ...peers]
      .filter(({ singles }) => singles)
      .map((one) => entryOf(one, row, async () => singlesTrial(await one.singles(lanes))));
    yield { entries, ...publishRounds(options) };
  }
  const row = 'client publish() of 256 B, 256 in flight';
  const entries = [varve, ...peers]
    .filter(({ clientSingles }) => clientSingles !== undefined)
    .map((one) => entryOf(one, row, async () => singlesTrial(await one.clientSingles(256))));
  yield { entries, ...publishRounds(options) };
}

/** `kind` describes the bodies, if they are not JSON. */
function* bulkComparisons(field: Field, options: RunOptions, kind: string): Generator<Comparison> {
  const entries = [field.varve, ...field.peers].flatMap((one) =>
    one.batchForms.map((form) =>
      entryOf(one, `batches of 1 000 x 1 KiB${kind}, ${form}`, () =>
        batchesTrial(one, form, options),
      ),
    ),
  );
  yield { entries, rounds: options.runs, warmUps: options.runs > 1 ? 1 : 0 };
  yield catchUpComparison(field, options, kind);
}

function catchUpComparison(
  { varve, peers, place }: Field,
  options: RunOptions,
  kind: string,
): Comparison {
  const entries = [varve, ...peers].flatMap((one) => {
    let filling: Promise<number> | undefined;
    return one.readForms.map((form) =>
      entryOf(one, `catch-up of 1 KiB messages${kind}, ${form}`, async () => {
        filling ??= fillUp(one, { messages: options.catchUp, seconds: FILL_SECONDS_MAX });
        return catchUpTrial(one, form, await filling);
      }),
    );
  });
  const bound = {
    row: 'catch-up bound: JSON.parse of the same bodies, without a server',
    contender: 'bare JSON.parse',
    isPeer: false,
    open: () => jsonParseTrial(place.bodies),
  };
  return { entries: kind ? entries : [...entries, bound], rounds: options.runs, warmUps: 0 };
}

function followerComparison(field: Field, followers: number, options: RunOptions): Comparison {
  const { varve, baselines, peers } = field;
  const row = `publish to reader, ${followers} followers, 200/s`;
  const entries = [baselines.at(-1), varve, ...peers]
    .filter(({ follow }) => follow)
    .map((one) => entryOf(one, row, () => latencyTrial(one, followers)));
  return { entries, ...publishRounds(options) };
}

function memoryStep(row: string, contender: Contender): Step {
  return {
    row,
    contender: contender.name,
    run: async () => {
      const { residentMib, peakMib } = await memoryOf(contender.pid);
      return { 'resident MiB': residentMib, 'peak MiB': peakMib };
    },
  };
}
