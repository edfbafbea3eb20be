/** Streams `a` and `b` of one shard, on a table in memory. */
import { decodeShard } from '../../../lib/stores/aws/delayed/shard-item.ts';
import { append, publish } from '../../contract/contract-steps.ts';
import { holding, releaseAt } from '../../contract/delayed/timer-steps.ts';
import { openMemoryAws } from '../../support/aws/memory-aws.ts';
import { idOf } from '../../support/batches.ts';

export const TARGETS = {
  a: { kind: 'stream', name: 'a', id: idOf(16) },
  b: { kind: 'stream', name: 'b', id: idOf(32) },
};

export async function openShard(layers = {}) {
  const store = openMemoryAws(layers);
  const startMs = store.clock.nowMs();
  for (const { name, id } of Object.values(TARGETS))
    await store.catalog.create({ name, streamId: id, settings: {}, createdMs: 1 });
  const plans = [];
  store.table.watch(({ key, before, after }) => {
    if (key.k === 'M0' && key.s === '!' && after.p && !before?.p)
      plans.push(decodeShard(after).plan);
  });
  return {
    ...store,
    plans,
    /** One request, in which each body is its delay. Returns the ids. */
    async delay(stream, delaysMs) {
      const { batch, delays } = holding(
        ...delaysMs.map((ms) => ({ body: `${ms}`, dueMs: startMs + ms })),
      );
      await publish(store, append(batch, { delays, stream }));
      return delays.map(({ id }) => id);
    },
    releaseAfter: (ms, by = store) => releaseAt(by, startMs + ms),
    /** Makes the pointers look as builds before 0.8.0 write them. */
    async forgetPointerTargets() {
      for (const { i: _target, ...item } of store.table.items())
        if (item.u?.S) await store.table.put({ item }, 'repair');
    },
    /** The requests to the table that `work` makes. */
    async callsOf(work) {
      const before = store.table.costs.length;
      await work();
      return store.table.costs.slice(before);
    },
  };
}
