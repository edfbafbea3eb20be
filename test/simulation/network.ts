/**
 * The network between a process and its stores. A call takes two steps, the effect and the response. Either can be
 * lost, delayed or duplicated.
 */
import { StoreError } from '../../lib/ports/store-error.ts';
import type { Actor } from './actor.ts';
import { digest } from './canonical-text.ts';
import type { Chance } from './chance.ts';
import type { Faults } from './faults.ts';
import type { Scheduler } from './scheduler.ts';

export interface Call<Result> {
  readonly label: string;
  /** Applies the call's effect. */
  readonly land: () => Promise<Result>;
  /** True while a transaction locks one of its items. */
  readonly conflicts?: () => boolean;
  /** Takes several steps, so the caller may time out while it is partly visible. */
  readonly isSplit?: boolean;
  /** As in the SDK layer, such a result becomes a timeout while a copy is in flight. */
  readonly isInconclusive?: (result: Result) => boolean;
}

export interface Network {
  read<Result>(call: Call<Result>): Promise<Result>;
  /** A write that is sent once. */
  once<Result>(call: Call<Result>): Promise<Result>;
  /** An idempotent write, which is resent if its response is lost. */
  harmless<Result>(call: Call<Result>): Promise<Result>;
}

type Fate = Exclude<keyof Faults, 'shortPage' | 'split' | 'crash' | 'stall' | 'clockStep'>;

/** The upper bound of a caller's timeout. */
const TIMEOUT_MS_END = 5_000;
/** Pauses between the attempts of a request that conflicts, as the SDK layer retries it. */
const CONFLICT_PAUSES_MS = [10, 100, 1_000, 3_000];

const READ_FATES: readonly Fate[] = ['unavailable', 'lostRequest', 'lostAnswer'];
const ONCE_FATES: readonly Fate[] = [...READ_FATES, 'late'];
const HARMLESS_FATES: readonly Fate[] = [...ONCE_FATES, 'repeated', 'lateTwin'];

export interface NetworkParts {
  readonly actor: Actor;
  readonly scheduler: Scheduler;
  readonly chance: Chance;
}

export function createNetwork({ actor, scheduler, chance }: NetworkParts): Network {
  function drawFate(fates: readonly Fate[]): Fate | 'done' {
    return fates.find((fate) => chance.percent(actor.faults[fate])) ?? 'done';
  }

  function answer(label: string, run: () => void, delayMs = 0): void {
    scheduler.post({ actor, label, place: 'process', dueMs: scheduler.nowMs() + delayMs, run });
  }

  function send<Result>(
    call: Call<Result>,
    fates: readonly Fate[],
    sideEffects: 'none' | 'possible',
  ): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    if (actor.isCrashed) return promise;
    const succeed = (result: Result) => answer(`hears of ${call.label}`, () => resolve(result));
    const timeoutMs = chance.below(TIMEOUT_MS_END);
    const timeOut = () =>
      answer(
        `misses ${call.label}`,
        () => reject(new StoreError(`${call.label}: no answer`, { kind: 'timeout', sideEffects })),
        timeoutMs,
      );
    const refuse = () =>
      answer(`fails to ${call.label}`, () =>
        reject(
          new StoreError(`${call.label}: not now`, { kind: 'unavailable', sideEffects: 'none' }),
        ),
      );
    const land = (then: (result: Result) => void, onConflict: () => void, delayMs = 0) =>
      deliver({ actor, scheduler }, call, { onResult: then, onConflict, delayMs });
    const fate = drawFate(fates);
    scheduler.note(`> ${call.label}${fate === 'done' ? '' : ` (${fate})`}`);
    const ways: { readonly [fate in Fate | 'done']: () => void } = {
      done: () => land(succeed, refuse),
      unavailable: refuse,
      lostRequest: timeOut,
      lostAnswer: () => {
        if (call.isSplit) timeOut();
        land(timeOut, timeOut);
      },
      late: () => {
        timeOut();
        land(ignore, ignore, timeoutMs + chance.delayMs());
      },
      repeated: () => land(() => land(succeed, timeOut), refuse),
      lateTwin: () => {
        land(ignore, ignore, chance.delayMs());
        land((result) => (call.isInconclusive?.(result) ? timeOut() : succeed(result)), timeOut);
      },
    };
    ways[fate]();
    return promise;
  }

  return {
    read: (call) => send(call, READ_FATES, 'none'),
    once: (call) => send(call, ONCE_FATES, 'possible'),
    harmless: (call) => send(call, HARMLESS_FATES, 'possible'),
  };
}

function deliver<Result>(
  { actor, scheduler }: Omit<NetworkParts, 'chance'>,
  call: Call<Result>,
  {
    onResult,
    onConflict,
    delayMs,
  }: { onResult(result: Result): void; onConflict(): void; delayMs: number },
): void {
  const pauses = [...CONFLICT_PAUSES_MS];
  const post = (ms: number) => {
    const [label, dueMs] = [`lands ${call.label}`, scheduler.nowMs() + ms];
    scheduler.post({ actor, label, place: 'network', dueMs, run });
  };
  function run() {
    if (call.conflicts?.()) {
      scheduler.note('(conflict)');
      const pauseMs = pauses.shift();
      return pauseMs === undefined ? onConflict() : post(pauseMs);
    }
    call.land().then((result) => {
      scheduler.note(`= ${digest(result)}`);
      onResult(result);
    }, scheduler.fail);
  }
  post(delayMs);
}

function ignore(): void {}
