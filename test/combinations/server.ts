/** A server with its schedule, push runners and AMQP gateway, in virtual time and without I/O. */
import net from 'node:net';
import { duplexPair } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import amqp from 'amqplib';
import { vi } from 'vitest';
import type { PushCaller } from '../../lib/ports/push-caller.ts';
import type { Random } from '../../lib/ports/random.ts';
import { Connection } from '../../lib/protocols/amqp/connection.ts';
import { createGateway } from '../../lib/protocols/amqp/listener.ts';
import { InputBudget } from '../../lib/protocols/sockets/input-budget.ts';
import { runGroupReviews } from '../../lib/services/groups/review-groups.ts';
import { hostRunners } from '../../lib/services/push/start-runners.ts';
import {
  CLOCK_CHECK_MS,
  createClockCheck,
  runDeadlineLoop,
} from '../../lib/services/scheduled/deadline-loop.ts';
import { DUE_WORK } from '../../lib/services/scheduled/due-work.ts';
import { Presence } from '../../lib/services/subscriptions/presence.ts';
import { createApi } from '../support/api.ts';
import type { StoreKind } from '../support/memory-store.ts';
import { VirtualTime } from './virtual-time.ts';

export type Server = Awaited<ReturnType<typeof startServer>>;

export async function startServer(store: StoreKind, random: Random) {
  /** The handlers of push calls, by URL. */
  const endpoints = new Map<string, PushCaller['call']>();
  const pushCaller: PushCaller = {
    refusal: async () => undefined,
    call: (call, signal) => endpoints.get(call.target.destination.url)(call, signal),
  };
  const api = createApi({ store, random, pushCaller });
  // As in production, the AWS store expects writers in other processes.
  if (store === 'aws') Object.assign(api.components.waker, { polls: true });
  const presence = new Presence({ ...api.http, ownsStore: store === 'embedded' });
  const time = new VirtualTime(api.clock);
  await time.run(presence.start());
  const host = { ...api.http, presence, version: '1.2.3', takeTurn: setImmediate, everyMs: 60_000 };
  const gateway = createGateway({ ...host, inputBudget: new InputBudget() });
  const stop = new AbortController();
  const loops = [
    hostRunners(host, stop.signal),
    runGroupReviews(api.components, stop.signal),
    ...DUE_WORK.map((work) => runDeadlineLoop(host, work, stop.signal)),
  ];
  const checkClock = createClockCheck(host);
  return {
    ...api,
    endpoints,
    time,
    /** Steps the wall clock, which a server notices at its next check. */
    stepClock(ms: number) {
      api.clock.set(api.clock.nowMs() + ms);
      api.clock.alarm(CLOCK_CHECK_MS, checkClock);
    },
    connectAmqp: () => connectInMemory((socket) => new Connection(socket, gateway)),
    async close() {
      stop.abort();
      await Promise.all([...loops, gateway.dispatchers.stop()]);
      await presence.stop();
      await api.close();
    },
  };
}

/** amqplib has no option for an existing stream, so it gets one in place of its socket. */
function connectInMemory(accept: (socket) => unknown) {
  const [near, far] = duplexPair({ allowHalfOpen: false });
  accept(far);
  using _ = vi.spyOn(net, 'connect').mockImplementation((_options, connected) => {
    queueMicrotask(connected);
    return Object.assign(near, { setNoDelay: () => near });
  });
  return amqp.connect('amqp://127.0.0.1?heartbeat=0');
}
