/** A read model whose state depends on the order of its events, and three ways to host its handler, all with seeded faults. */
import { createHmac } from 'node:crypto';
import process from 'node:process';
import { onTestFinished, vi } from 'vitest';
import * as z from 'zod';
import { Nack } from '../../../lib/client/nack.ts';
import { reportedResult } from '../../../lib/http/push/failure-report.ts';
import { encodePayload, webhookHeaders } from '../../../lib/http/push/payloads.ts';
import { SECRET } from '../push/calls.ts';
import { FAILED, GROUP, HOOK } from '../push/pushing.ts';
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
const NEVER = new AbortController().signal;
const RESET = { kind: 'failed', code: 'connection_reset' };

/** Ignores an event at or below the last that it applied. */
export function fold(applied: readonly number[] = [], offset: number): readonly number[] {
  return offset > (applied.at(-1) ?? -1) ? [...applied, offset] : applied;
}

export function createProjection({ api, random, keyOf }) {
  const state = {};
  const met = new Set<string>();
  const deployed = { version: 0 };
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

  /** One process. Unless `isAtomic`, it reads the state before it waits, so a late write undoes later events. */
  function start({ isAtomic = true, ...options }) {
    const life = new AbortController();
    let hanging = 0;
    /** Ignores the handler's signal. */
    async function hang(): Promise<void> {
      hanging++;
      await api.clock.wait(TIMEOUT_MS * 4, life.signal);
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
      state[key] = fold(isAtomic ? state[key] : read, message.offset);
      if (fault === 'late crash') life.abort();
    }
    const client = clientOf(api, { timer: timerOf(api.clock), random, ...options });
    const group = client.stream('s', { schema }).group('g');
    return { group, handle, life, concurrency: pick([1, 4]), isHanging: () => hanging > 0 };
  }

  return { state, met, deployed, start, pick, losesResponse: () => random() < LOSS_SHARE };
}

/** Two workers, each replaced after a crash. A hanging one is also cut off, so it loses its lease. */
function hostWorkers({ api }, projection): void {
  const ended = new AbortController();
  async function keepRunning(): Promise<void> {
    while (!ended.signal.aborted) {
      const fetch = async (input, init) => {
        if (life.signal.aborted || isHanging()) throw new TypeError('fetch failed');
        const response = await fetchOf(api)(input, init);
        if (projection.losesResponse()) throw new TypeError('fetch failed');
        return response;
      };
      const { group, handle, life, concurrency, isHanging } = projection.start({ fetch });
      const signal = AbortSignal.any([life.signal, ended.signal]);
      const max = projection.pick([undefined, 8]);
      await group.work(handle, { concurrency, max, signal }).catch((error) => {
        if (!signal.aborted) throw error;
      });
    }
  }
  const workers = Promise.all([keepRunning(), keepRunning()]);
  onTestFinished(async () => {
    ended.abort();
    await Promise.all([workers, api.clock.run(TIMEOUT_MS * 10)]);
  });
}

async function hostTarget(rig, projection, { format, isAtomic, respond }): Promise<void> {
  rig.handler = async (call) => {
    const instance = projection.start({ isAtomic });
    const { body } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
    const text = await respond(instance, body, call);
    if (instance.life.signal.aborted) return projection.pick([RESET, FAILED]);
    if (!projection.losesResponse()) return reportedResult(text, call);
    await rig.api.clock.wait(TIMEOUT_MS, NEVER);
    return { kind: 'failed', code: 'timeout' };
  };
  await rig.request(`PUT ${GROUP}/push`, {
    ...HOOK,
    format,
    secrets: [SECRET],
    timeout: TIMEOUT_MS,
  });
}

async function hostFunction(rig, projection): Promise<void> {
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
  await hostTarget(rig, projection, { format: 'sqs', isAtomic: false, respond });
}

async function hostWebhook(rig, projection): Promise<void> {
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
  await hostTarget(rig, projection, { format: 'batch', isAtomic: true, respond });
}

export const HOSTS = { work: hostWorkers, handler: hostFunction, webhook: hostWebhook };
