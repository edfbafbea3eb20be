/**
 * Records one run as text: every request, wait, reading of the wall clock, random draw, invocation, log event and
 * result of a store, and the final items. It adds no `await` to any call, so it changes no order.
 */
import { hash } from 'node:crypto';
import type { AwsStore, createAwsStore } from '../../../lib/stores/aws/aws-store.ts';
import type { World } from '../world.ts';
import { wrapExport } from './wrap-export.ts';

type StoreOptions = Parameters<typeof createAwsStore>[0];

interface Observer {
  onCall?(method: string, args: readonly unknown[]): void;
  /** Gets the value or the error of each promise. */
  onResult?(method: string, outcome: unknown): void;
}

/** Longer byte strings are recorded as their hash. */
const BYTES_SHOWN_MAX = 48;

let current: Recorder;

/** Call once, before importing the program. */
export function recordStores(): void {
  wrapExport('lib/stores/aws/aws-store.ts', 'createAwsStore', (create, options: StoreOptions) =>
    current.watchResults(create(current.watchOptions(options))),
  );
}

/** Call once, before importing the program. */
export function recordReceives(): void {
  wrapExport('lib/services/groups/receive/receive-claim.ts', 'receiveClaim', (receive, ...args) => {
    const received = receive(...args) as Promise<unknown>;
    const record = (outcome: unknown) => recordResult('receiveClaim', outcome);
    received.then(record, record);
    return received;
  });
}

/** Adds a value that no request shows to the trace. */
export function recordResult(label: string, outcome: unknown): void {
  current.addResult(label, outcome);
}

/** Returns the recorder of the stores that are created from now on. */
export function startRecording(): Recorder {
  current = new Recorder();
  return current;
}

export class Recorder {
  /** The number of calls to the table and the bucket. */
  requests = 0;
  #world: World;
  /** By step, the calls that the processes made, in order. */
  readonly #calls: string[][] = [];
  /** By step, the results that the stores returned. Two results of one step have no order. */
  readonly #results: string[][] = [];

  /** Call before the world has a process. */
  watch(world: World): void {
    this.#world = world;
    const createProcess = world.process;
    world.process = (name, options) => {
      const process = createProcess(name, options);
      // Reading the elapsed time has no effect, whereas the wall clock can jump when it is read.
      const { elapsedMs } = process.clock;
      return Object.assign(process, {
        table: observed(process.table, this.#requestsTo(`${name} table`)),
        objects: observed(process.objects, this.#requestsTo(`${name} objects`)),
        random: observed(process.random, this.#callsTo(`${name} random`)),
        clock: { ...observed(process.clock, this.#callsTo(`${name} clock`)), elapsedMs },
      });
    };
  }

  /** Records the log events of a store, and its invocations of other functions. */
  watchOptions(options: StoreOptions): StoreOptions {
    const { invokeRunner, wakeDeliverer, telemetry } = options;
    return {
      ...options,
      ...observed({ invokeRunner, wakeDeliverer }, this.#callsTo('lambda')),
      telemetry: observed(telemetry, this.#callsTo('log')),
    };
  }

  watchResults(store: AwsStore): AwsStore {
    for (const [port, methods] of Object.entries(store)) {
      if (Object.getPrototypeOf(methods) !== Object.prototype) continue;
      store[port] = observed(methods, {
        onResult: (method, outcome) => this.addResult(`${port}.${method}`, outcome),
      });
    }
    return store;
  }

  addResult(label: string, outcome: unknown): void {
    this.#add(this.#results, `${label} gives ${textOf(outcome)}`);
  }

  /** Each step of the scheduler with its time, its calls and its results, and then the stored items. */
  text(): string {
    const { trace, table } = this.#world;
    const lines = [...trace, 'after the last step'].flatMap((step, index) => [
      step,
      ...(this.#calls[index] ?? []),
      ...(this.#results[index] ?? []).toSorted(),
    ]);
    return [...lines, ...table.items().map(textOf), ''].join('\n');
  }

  #callsTo(label: string): Required<Pick<Observer, 'onCall'>> {
    return {
      onCall: (method, args) => this.#add(this.#calls, `${label}.${method} ${textOf(args)}`),
    };
  }

  #requestsTo(label: string): Observer {
    const calls = this.#callsTo(label);
    return {
      onCall: (method, args) => {
        this.requests++;
        calls.onCall(method, args);
      },
    };
  }

  #add(linesByStep: string[][], line: string): void {
    const step = this.#world.trace.length;
    linesByStep[step] ??= [];
    linesByStep[step].push(`  ${line}`);
  }
}

/** A copy of `target` whose methods report to the observer. */
function observed<Target extends object>(target: Target, { onCall, onResult }: Observer): Target {
  const copy = { ...target };
  for (const [name, member] of Object.entries(target)) {
    if (typeof member !== 'function') continue;
    copy[name] = (...args: unknown[]) => {
      onCall?.(name, args);
      const result = member.apply(target, args);
      if (onResult && result instanceof Promise) {
        const report = (outcome: unknown) => onResult(name, outcome);
        result.then(report, report);
      }
      return result;
    };
  }
  return copy;
}

/** Ignores only the order of an object's fields, and fields that are undefined. Expressions stay as they are. */
function textOf(value: unknown): string {
  if (value instanceof Uint8Array) return bytesText(value);
  if (value instanceof Error) return errorText(value);
  if (value instanceof AbortSignal || typeof value === 'function') return '_';
  if (typeof value !== 'object' || value === null) return String(value);
  if (Array.isArray(value) || value instanceof Map || value instanceof Set)
    return `[${Array.from(value, textOf).join(', ')}]`;
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  const fields = names.sort().map((name) => `${name}: ${textOf(value[name])}`);
  return `{${fields.join(', ')}}`;
}

function bytesText(bytes: Uint8Array): string {
  if (bytes.length <= BYTES_SHOWN_MAX) return `x${Buffer.from(bytes).toString('hex')}`;
  return `${bytes.length} bytes ${hash('sha256', bytes)}`;
}

function errorText(error: Error & { kind?: unknown; sideEffects?: unknown }): string {
  const { name, message, kind, sideEffects, cause } = error;
  return `${name}(${textOf({ message, kind, sideEffects, cause })})`;
}
