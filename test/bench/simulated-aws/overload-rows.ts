/**
 * A tenfold spike of one minute, on a table that is provisioned for 1.4 times the steady load. Single messages of 256 B
 * arrive at random, and a failed publish is not repeated. The rows give the minutes until failures and backlog have ended.
 */

import { hash } from 'node:crypto';
import { ANYONE } from '../../../lib/core/access/permission.ts';
import { queueReference } from '../../../lib/services/groups/load-group.ts';
import { publishMessages } from '../../../lib/services/publish/publish-messages.ts';
import { receiveFromQueue } from '../../../lib/services/queues/consume-queue.ts';
import { declareQueue } from '../../../lib/services/queues/manage-queue.ts';
import { publishToQueue } from '../../../lib/services/queues/publish-to-queue.ts';
import { encodeBatch } from '../../../lib/services/shared/record-headers.ts';
import { declareStream } from '../../../lib/services/streams/declare-stream.ts';
import { DIGEST } from '../../support/batches.ts';
import { handlerResult } from '../../support/push/declared-order.ts';
import { sendAtRandom } from './arrivals.ts';
import { declare, setFunction } from './push-rows.ts';
import { createStage, type Stage } from './stage.ts';

const HEADROOM = 1.4;
/** The unused capacity before the spike. With all five minutes, some loads would never be throttled. */
const SAVED_MS = 60_000;
const MINUTES_MAX = 12;
/** The run ends after this many minutes in a row without failures or backlog. */
const CALM_MINUTES = 3;
/** A backlog of fewer seconds of publishes is normal. */
const BACKLOG_SECONDS = 5;
const DELAY_MS = 2_000;
const WORKERS = 4;
const TENANTS = 20;
const { signal } = new AbortController();

export const LOADS = {
  'plain publishes': {},
  'keyed publishes': { isKeyed: true },
  'keyed publishes, one a second': { isKeyed: true, rate: 1 },
  'express publishes': { stream: { storage_class: 'express' } },
  'keyed express publishes': { stream: { storage_class: 'express' }, isKeyed: true },
  'keyed publishes with auto_express all': { autoExpress: 'all', isKeyed: true },
  'delayed publishes': { isDelayed: true },
  'keyed delayed publishes': { isDelayed: true, isKeyed: true },
  'a busy queue': { queue: {}, isKeyed: true },
  'a fair queue': { queue: { fairness: 'key' }, isKeyed: true },
  'a pushed group': { isPushed: true, isKeyed: true },
  'a pushed queue': { queue: {}, isPushed: true, isKeyed: true },
};

export const OVERLOAD_ROWS = Object.fromEntries(
  Object.entries(LOADS).map(([name, load]) => [
    `after a spike: ${name}`,
    async ({ seed }) => {
      const stage = createStage(seed, { autoExpress: load.autoExpress });
      const minutes = await stage.run(runSpike(stage, load, { seed, rate: load.rate ?? 5 }));
      stage.figures();
      return {
        'minutes with failures': 1 + minutes.findLastIndex(({ failed }) => failed > 0),
        'minutes with a backlog': 1 + minutes.findLastIndex(({ isBehind }) => isBehind),
        'write units/message at the end': minutes.at(-1).units,
      };
    },
  ]),
);

/** Returns the figures of each minute after the spike. */
export async function runSpike(stage: Stage, load, { seed, rate, headroom = HEADROOM }) {
  const traffic = new Traffic(stage, load);
  await traffic.start();
  let periods = 0;
  const minute = async (factor = 1) => {
    const before = { ...traffic.counts, units: stage.totals.write };
    const arrivals = { rate: factor * rate, seconds: 60, seed: 100 * seed + periods++ };
    const sending = await sendAtRandom(stage, arrivals, async () => void traffic.publish());
    const backlog = await traffic.backlog();
    return {
      failed: traffic.counts.failed - before.failed,
      backlog,
      isBehind: backlog > BACKLOG_SECONDS * rate,
      units: (stage.totals.write - before.units) / sending.length,
    };
  };
  await minute();
  const steady = [await minute(), await minute()];
  stage.provision((headroom * rate * (steady[0].units + steady[1].units)) / 2, SAVED_MS);
  await minute(10);
  const minutes = [];
  for (let calm = 0; calm < CALM_MINUTES && minutes.length < MINUTES_MAX;) {
    const figures = await minute();
    minutes.push(figures);
    calm = figures.failed > 0 || figures.isBehind ? 0 : calm + 1;
  }
  return minutes;
}

class Traffic {
  readonly counts = { sent: 0, accepted: 0, failed: 0 };
  readonly #stage: Stage;
  readonly #load;
  readonly #handled = new Set<number>();

  constructor(stage: Stage, load) {
    this.#stage = stage;
    this.#load = load;
  }

  async start(): Promise<void> {
    const stage = this.#stage;
    const { queue, stream = {}, isPushed } = this.#load;
    if (queue) await declareQueue(stage.fastApi, 'x', { principal: ANYONE, settings: queue });
    else await declareStream(stage.fastApi, 'x', stream);
    stage.push.call = (call) => this.#handle(call).then(() => handlerResult(call));
    if (isPushed) await setFunction(stage, queue ? queueReference('x') : await declare(stage, 'x'));
    else if (queue) for (let at = 0; at < WORKERS; at++) void this.#work(`w${at}`);
  }

  async publish(): Promise<void> {
    const { queue, isKeyed, isDelayed } = this.#load;
    const id = `${this.counts.sent++}`;
    const body = hash('shake128', id, { outputLength: 256, outputEncoding: 'buffer' });
    const key = Buffer.from(`t${body[0] % TENANTS}`);
    const delay = { kind: 'after', ms: DELAY_MS };
    const request = {
      batch: encodeBatch([{ body, key, contentType: 'application/octet-stream' }], true),
      ...(isKeyed && {
        idempotency: { kind: 'messages', keys: [{ index: 0, key: id, digest: DIGEST }] },
      }),
      ...(isDelayed && { delayed: [{ index: 0, field: 'delay_ms', delay }] }),
    };
    const ms = await this.#stage.request((api) =>
      queue
        ? publishToQueue(api, { queue: 'x', principal: ANYONE, ...request })
        : publishMessages(api, { stream: 'x', ...request }),
    );
    this.counts[ms === undefined ? 'failed' : 'accepted']++;
  }

  /** The accepted messages that have not reached their stream or handler. */
  async backlog(): Promise<number> {
    const { next } = await this.#stage.fastApi.log.tail('x');
    const isConsumed = this.#load.queue || this.#load.isPushed;
    return isConsumed ? next - this.#handled.size : this.counts.accepted - next;
  }

  async #handle({ chunks }): Promise<void> {
    for (const { base, count } of chunks)
      for (let at = base; at < base + count; at++) this.#handled.add(at);
    await this.#stage.sleep(100);
  }

  async #work(member: string): Promise<never> {
    const request = { queue: 'x', member, max: 10, bytesMax: 1 << 20, waitMs: 20_000 };
    let settle: object | undefined;
    for (;;) {
      let delivered: object | undefined;
      const ms = await this.#stage.request(async (api) => {
        const receiving = { ...request, settle, takeTurn: async () => {} };
        ({ delivered } = await receiveFromQueue(api, receiving, signal).catch(noneIfLost));
        settle = delivered && { claim: delivered.token, selection: { kind: 'all' } };
      });
      if (delivered) await this.#handle(delivered);
      if (ms !== undefined) continue;
      this.counts.failed++;
      await this.#stage.sleep(1_000);
    }
  }
}

function noneIfLost(error) {
  if (error.code !== 'claim_lost') throw error;
  return {};
}
