/** A trial is a check that uses the stage. Unlike a check of `varve doctor`, it fails if it throws. */

import { setMaxListeners } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { MissingPermission } from '../../deploy/stage/account.ts';
import { failed, notRun, type Outcome, passed, type Stage } from '../../deploy/stage/stage.ts';
import { asFields } from '../../wire/fields.ts';
import { describeError, untilAborted } from '../shared/interruption.ts';
import { type CheckContext, Skipped } from '../smoke/checks.ts';

export interface TrialContext extends CheckContext {
  readonly stage: Stage;
  /** The name of the trial's stream. */
  readonly name: string;
}

export interface Trial {
  readonly name: string;
  readonly hint: string;
  /** The settings of the trial's stream. */
  readonly settings?: object;
  readonly minutesMax?: number;
  run(context: TrialContext): Promise<void>;
}

export type Subject = Pick<TrialContext, 'stage' | 'target' | 'signal' | 'isEmulated'>;

export async function runTrial(trial: Trial, subject: Subject): Promise<Outcome> {
  const { minutesMax = 5 } = trial;
  const [end, startMs] = [new AbortController(), performance.now()];
  const signal = AbortSignal.any([end.signal, subject.signal]);
  setMaxListeners(100, signal);
  const late = new Error(`timed out after ${minutesMax} min`);
  const timer = setTimeout(() => end.abort(late), minutesMax * 60_000);
  try {
    const name = await subject.target.create(
      'streams',
      trial.name.replaceAll(' ', '-'),
      trial.settings,
    );
    await untilAborted(trial.run({ ...subject, name, stream: `streams/${name}`, signal }), signal);
    return passed(`${((performance.now() - startMs) / 1_000).toFixed(1)} s`);
  } catch (error) {
    if (subject.signal.aborted) return notRun('interrupted');
    if (error instanceof Skipped || error instanceof MissingPermission)
      return notRun(error.message);
    return failed(describeError(signal.reason ?? error), trial.hint);
  } finally {
    clearTimeout(timer);
    end.abort();
  }
}

/** A new account's quota of 10 throttles concurrent trials. Such a request never reached Varve, so it is repeated. */
export function retryingThrottles(signed: typeof fetch, stop: AbortSignal): typeof fetch {
  return async (input, init) => {
    const signal = AbortSignal.any([stop, init?.signal ?? stop]);
    for (;;) {
      const response = await signed(input, { ...init, signal }).catch((cause) => {
        throw new Error(`${init?.method} ${new URL(String(input)).pathname}`, { cause });
      });
      if (response.status !== 429) return response;
      await response.arrayBuffer();
      await pause(500, undefined, { signal });
    }
  };
}

/** Polls until the result is truthy. */
export async function until<Result>(
  { signal }: Subject,
  read: () => Promise<Result | false | undefined>,
): Promise<Result> {
  for (let waitMs = 250; ; waitMs = Math.min(waitMs * 2, 4_000)) {
    const result = await read();
    if (result) return result;
    await pause(waitMs, undefined, { signal });
  }
}

/** Pushes the trial's stream to the echo function. Returns a function that waits until `count` messages are settled. */
export async function pushToEcho(context: TrialContext) {
  const { stage, target, stream } = context;
  const group = `${stream}/groups/echo`;
  const push = { function: `${stage.name}-echo`, timeout: '5m', batch_size: 1, concurrency: 1 };
  await target.json(`PUT ${group}`, { max_attempts: 2, backoff: { base: '1s' } });
  await target.json(`PUT ${group}/push`, push);
  const settled = (count: number) =>
    until(context, async () => {
      const state = asFields(await target.json(`GET ${group}`));
      return state['committed'] === count && asFields(state['push'])['state'] === 'idle' && state;
    });
  await settled(0);
  return settled;
}

/** Waits until the echo function has logged this many calls for the trial's stream. */
export function echoes(
  context: TrialContext,
  count: number,
): Promise<Record<'offset' | 'attempt' | 'late_ms', number>[]> {
  const { stage, name } = context;
  return until(context, async () => {
    const lines = await stage.logged(`${stage.name}-echo`, 'echoed');
    const calls = lines
      .map(({ message }) => JSON.parse(message.slice(message.indexOf('{'))))
      .filter(({ stream }) => stream === name);
    return calls.length >= count && calls;
  });
}
