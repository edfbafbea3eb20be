/** A read model whose state depends on the order of its events, and ways to host its handler, all with seeded faults. */
import { createHmac } from 'node:crypto';
import process from 'node:process';
import { onTestFinished, vi } from 'vitest';
import * as z from 'zod';
import { Nack } from '../../../lib/client/work/nack.ts';
import { reportedResult } from '../../../lib/protocols/http/push/failure-report.ts';
import { encodePayload, webhookHeaders } from '../../../lib/protocols/http/push/payloads.ts';
import { SECRET } from '../push/calls.ts';
import { FAILED, HOOK } from '../push/pushing.ts';
import { clientOf, fetchOf } from './client-api.ts';
import { timerOf } from './client-timers.ts';

/** Both the lease of a worker and the timeout of a call. */
export const TIMEOUT_MS = 3_000;
/** What can happen before the handler's write. */
const BEFORE_WRITE = {
  throw: () => Promise.reject(new Error('the database is down')),
  terminal: () => Promise.reject(new Nack('refused', { terminal: true })),
  delay: () => Promise.reject(new Nack('later', { delay: 500 })),
  slow: ({ wait }) => wait(TIMEOUT_MS / 2),
  timeout: ({ wait }) => wait(TIMEOUT_MS * 2),
  hang: ({ hang }) => hang(),
  crash: ({ life }) => life.abort(),
};
export const FAULTS = [...Object.keys(BEFORE_WRITE), 'late crash'];
const FAULT_SHARE = 0.2;
const LOSS_SHARE = 0.1;
const YEAR_MS = 365 * 86_400_000;
const NEVER = new AbortController().signal;
const RESET = { kind: 'failed', code: 'connection_reset' };

/** Ignores an event at or below the last that it applied. */
export function fold(applied: readonly number[] = [], offset: number): readonly number[] {
  return offset > (applied.at(-1) ?? -1) ? [...applied, offset] : applied;
}

/** `deployed.api` and `deployed.kind` change when the source moves. */
export function createProjection({ api: firstApi, random, keyOf }) {
  const state = {};
  /** By partition. */
  const sources = new Map();
  /** One handler may never return. More would leave no worker. */
  let hangsForEver = true;
  const met = new Set<string>();
  const deployed = { version: 0, api: firstApi, kind: 'stream' };
  const schema = z.object({ version: z.number() }).refine(({ version }) => {
    if (version > deployed.version) met.add('invalid');
    return version <= deployed.version;
  });
  const pick = (choices) => choices[Math.floor(random() * choices.length)];

  /** Every kind occurs once before any repeats. */
  function drawFault(): string | undefined {
    if (random() >= FAULT_SHARE) return undefined;
    const fault = pick(FAULTS.filter((kind) => !met.has(kind))) ?? pick(FAULTS);
    met.add(fault);
    return fault;
  }

  function requireSource({ partition, sourceId }): void {
    const hasMoved = sources.size > 0 && sources.has(undefined) !== (partition === undefined);
    if (hasMoved || (sources.get(partition) ?? sourceId) !== sourceId)
      throw new Nack('rebuild this model', { terminal: true });
    sources.set(partition, sourceId);
  }

  /** One process. Unless `isAtomic`, it reads the state before it waits, so a late write undoes later events. */
  function start({ isAtomic = true, hasTimeout = false, ...options }) {
    const { api, kind } = deployed;
    const life = new AbortController();
    let hanging = 0;
    /** Ignores the handler's signal. */
    async function hang(): Promise<void> {
      hanging++;
      const ms = hasTimeout && hangsForEver ? YEAR_MS : TIMEOUT_MS * 4;
      hangsForEver = false;
      await api.clock.wait(ms, life.signal);
      hanging--;
    }
    async function handle(message, { signal }): Promise<void> {
      life.signal.throwIfAborted();
      const fault = drawFault();
      const key = keyOf(message);
      const read = state[key];
      const wait = (ms) => api.clock.wait(ms, signal).then(() => signal.throwIfAborted());
      await wait(pick([0, 0, 10]));
      await BEFORE_WRITE[fault]?.({ wait, hang, life });
      life.signal.throwIfAborted();
      requireSource(message);
      state[key] = fold(isAtomic ? state[key] : read, message.offset);
      if (fault === 'late crash') life.abort();
    }
    const client = clientOf(api, { timer: timerOf(api.clock), random, ...options });
    const group = client[kind]('s', { schema }).group('g');
    return { group, handle, life, concurrency: pick([1, 4]), isHanging: () => hanging > 0 };
  }

  return { state, met, deployed, start, pick, losesResponse: () => random() < LOSS_SHARE };
}

export function pathOf({ deployed }): string {
  return `/v1/${deployed.kind === 'stream' ? 'streams' : 'super-streams'}/s`;
}

/**
 * Two workers, each replaced after a crash. Without a `timeout`, a hanging one is also cut off, so it loses its lease.
 * Like every host, it resolves to a function that stops it.
 */
function hostWorkers({ api }, projection, timeout = undefined): () => Promise<void> {
  const hasTimeout = timeout !== undefined;
  const ended = new AbortController();
  async function keepRunning(): Promise<void> {
    while (!ended.signal.aborted) {
      const fetch = async (input, init) => {
        if (life.signal.aborted || (isHanging() && !hasTimeout))
          throw new TypeError('fetch failed');
        const response = await fetchOf(api)(input, init);
        if (projection.losesResponse()) throw new TypeError('fetch failed');
        return response;
      };
      const { group, handle, life, concurrency, isHanging } = projection.start({
        fetch,
        hasTimeout,
      });
      const signal = AbortSignal.any([life.signal, ended.signal]);
      const max = projection.pick([undefined, 8]);
      await group.work(handle, { concurrency, max, signal, timeout }).catch((error) => {
        if (!signal.aborted) throw error;
      });
    }
  }
  const workers = Promise.all([keepRunning(), keepRunning()]);
  async function stop(): Promise<void> {
    ended.abort();
    await Promise.all([workers, api.clock.run(TIMEOUT_MS * 10)]);
  }
  onTestFinished(stop);
  return stop;
}

async function hostTarget(rig, projection, { format, isAtomic, respond }) {
  rig.handler = async (call) => {
    const instance = projection.start({ isAtomic });
    const { body } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
    const text = await respond(instance, body, call);
    if (instance.life.signal.aborted) return projection.pick([RESET, FAILED]);
    if (!projection.losesResponse()) return reportedResult(text, call);
    await rig.api.clock.wait(TIMEOUT_MS, NEVER);
    return { kind: 'failed', code: 'timeout' };
  };
  const path = `${pathOf(projection)}/groups/g/push`;
  await rig.request(`PUT ${path}`, {
    ...HOOK,
    format,
    secrets: [SECRET],
    timeout: TIMEOUT_MS,
  });
  return async () => {
    await rig.request(`DELETE ${path}`);
    await rig.api.clock.run(TIMEOUT_MS * 10);
  };
}

async function hostFunction(rig, projection) {
  const exited = new Error('exit');
  const exit = vi.spyOn(process, 'exit').mockImplementation(() => {
    throw exited;
  });
  vi.stubEnv('AWS_EXECUTION_ENV', 'AWS_Lambda_nodejs24.x');
  onTestFinished(async () => {
    await rig.shutDown();
    exit.mockRestore();
    vi.unstubAllEnvs();
  });
  const respond = ({ group, handle, concurrency, life }, body) =>
    group
      .handler(handle, { concurrency })(JSON.parse(body))
      .then(JSON.stringify, (error) => {
        if (error !== exited) throw error;
        life.abort();
      });
  return await hostTarget(rig, projection, { format: 'sqs', isAtomic: false, respond });
}

async function hostWebhook(rig, projection) {
  const key = Buffer.from(SECRET.replace('whsec_', ''), 'base64');
  // Web Crypto signs on another thread, whose timing would change the run of a seed.
  const sign = vi
    .spyOn(crypto.subtle, 'sign')
    .mockImplementation(async (_algorithm, _key, data) =>
      createHmac('sha256', key).update(new Uint8Array(data)).digest(),
    );
  onTestFinished(() => sign.mockRestore());
  async function respond({ group, handle, concurrency }, body, call): Promise<string> {
    const headers = webhookHeaders(call, body, Date.now());
    const request = new Request('http://127.0.0.1/', { method: 'POST', body, headers });
    return await (await group.webhook(handle, { concurrency, secret: SECRET })(request)).text();
  }
  return await hostTarget(rig, projection, { format: 'batch', isAtomic: true, respond });
}

export const HOSTS = {
  work: hostWorkers,
  handler: hostFunction,
  webhook: hostWebhook,
  'work with a timeout': (rig, projection) => hostWorkers(rig, projection, TIMEOUT_MS),
};
