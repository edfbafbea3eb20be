/**
 * Sends jobs to a worker thread, which runs them in order. If the thread dies, in-flight calls fail with unknown side
 * effects and later calls are rejected.
 */
import { Worker } from 'node:worker_threads';
import { StoreError } from '../../../ports/store-error.ts';
import { deserializeError, type ThreadResponse } from './write-job.ts';

/** Nothing in a worker outlives its job, so a larger young generation would only take memory. */
const LIMITS = { maxYoungGenerationSizeMb: 12 };

interface Call {
  resolve(result: unknown): void;
  reject(error: Error): void;
}

export interface ThreadSettings {
  /** Used in error messages. */
  readonly name: string;
  readonly entry: URL;
  readonly data: unknown;
  enqueued?(): void;
}

export class ThreadCalls<Job> {
  readonly #worker: Worker;
  readonly #calls = new Map<number, Call>();
  readonly #ready = Promise.withResolvers<void>();
  readonly #exited = Promise.withResolvers<void>();
  readonly #settings: ThreadSettings;
  #lastId = 0;
  /** Set once the thread is gone. */
  #death: Error | undefined;

  constructor(settings: ThreadSettings) {
    this.#settings = settings;
    this.#worker = new Worker(settings.entry, {
      workerData: settings.data,
      resourceLimits: LIMITS,
    });
    this.#worker.on('message', (response: ThreadResponse) => this.#onResponse(response));
    this.#worker.on('error', (error) => this.#die(error));
    this.#worker.on('exit', (code) => {
      this.#die(new Error(`the ${settings.name} thread exited with code ${code}`));
      this.#exited.resolve();
    });
  }

  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  get isDead(): boolean {
    return this.#death !== undefined;
  }

  call<Result>(job: Job, transfer: readonly ArrayBuffer[] = []): Promise<Result> {
    if (this.#death !== undefined) return Promise.reject(this.#gone('none'));
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const id = ++this.#lastId;
    this.#calls.set(id, { resolve, reject });
    this.#worker.postMessage({ id, job }, transfer);
    return promise as Promise<Result>;
  }

  get exited(): Promise<void> {
    return this.#exited.promise;
  }

  /** Interrupts the current job. */
  async terminate(): Promise<void> {
    await this.#worker.terminate();
  }

  #onResponse(response: ThreadResponse): void {
    switch (response.kind) {
      case 'ready':
        this.#ready.resolve();
        break;
      case 'done':
        this.#take(response.id)?.resolve(response.result);
        break;
      case 'failed':
        this.#take(response.id)?.reject(deserializeError(response.error));
        break;
      case 'enqueued':
        this.#settings.enqueued?.();
        break;
    }
  }

  #take(id: number): Call | undefined {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    return call;
  }

  #die(cause: unknown): void {
    this.#death ??= cause instanceof Error ? cause : new Error(String(cause));
    this.#ready.reject(this.#death);
    for (const call of this.#calls.values()) call.reject(this.#gone('possible'));
    this.#calls.clear();
  }

  #gone(sideEffects: 'none' | 'possible'): StoreError {
    const cause = this.#death;
    const message = `the ${this.#settings.name} stopped`;
    return new StoreError(message, { kind: 'unavailable', sideEffects, cause });
  }
}
