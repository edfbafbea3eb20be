/** One process's view of the table. Requests are copied when sent, and are subject to faults. */
import type {
  ItemKey,
  QueryRequest,
  ResendPolicy,
  Table,
} from '../../lib/stores/aws/shared/table.ts';
import { keyOf } from './expressions/plan-write.ts';
import { checkManyKeys } from './many-keys.ts';
import type { MemoryTable } from './memory-table.ts';
import { createNetwork, type NetworkParts } from './network.ts';
import { inPieces } from './pieces.ts';
import type { SplitCommits } from './split-commits.ts';

const SHORT_PAGE_ITEMS_END = 3;
const LAG_MS_END = 2_000;

export function createFaultyTable(
  table: MemoryTable,
  commits: SplitCommits,
  parts: NetworkParts,
): Table {
  const network = createNetwork(parts);
  const { actor, chance } = parts;
  const write = (kind: 'update' | 'put' | 'delete') => (request, repeat: ResendPolicy) => {
    const sent = copyOf(request);
    const key = keyOf({ kind, ...sent });
    return network[repeat === 'once' ? 'once' : 'harmless']({
      label: `${kind} ${keyText(key)}`,
      conflicts: () => commits.conflicts([key]),
      land: () => table[kind](sent, repeat),
    });
  };
  const batch = (kind: 'transactGet' | 'deleteMany', keys: readonly ItemKey[]) => ({
    label: `${kind} ${keysText(keys)}`,
    conflicts: () => commits.conflicts(keys),
    land: () => table[kind](keys),
  });

  return {
    get: (key) => network.read({ label: `get ${keyText(key)}`, land: () => commits.get(key) }),
    async getMany(keys) {
      checkManyKeys(keys);
      const found = await inPieces(keys, chance, (piece) =>
        network.read({ label: `getMany ${keysText(piece)}`, land: () => commits.getMany(piece) }),
      );
      return found.flat();
    },
    transactGet: (keys) => network.read(batch('transactGet', keys)),
    query: (request) =>
      faultyQuery(parts, request, (sent) =>
        network.read({ label: `query ${sent.k}`, land: () => commits.query(sent) }),
      ),
    update: write('update'),
    put: write('put'),
    delete: write('delete'),
    transact(steps, token) {
      const sent = copyOf(steps);
      const isSplit = chance.percent(actor.faults.split);
      return network.harmless({
        label: `transact ${sent.map(({ kind }) => kind).join('+')}`,
        isSplit,
        isInconclusive: ({ kind }) => kind === 'conflict',
        conflicts: () => commits.conflicts(sent.map(keyOf)),
        async land() {
          if (!isSplit) return await table.transact(sent, token);
          const { result, locked } = await commits.prepare(sent, token);
          await Promise.all(locked.map((key) => commitLater(parts, commits, key)));
          return result;
        },
      });
    },
    async deleteMany(keys) {
      await inPieces(keys, chance, (piece) => network.harmless(batch('deleteMany', piece)));
    },
  };
}

/** Faster than `structuredClone`, which also copies the whole buffer behind each view. */
function copyOf(value) {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (Array.isArray(value)) return value.map(copyOf);
  const copy = { ...value };
  for (const name of Object.keys(copy))
    if (typeof copy[name] === 'object') copy[name] = copyOf(copy[name]);
  return copy;
}

function commitLater(
  { actor, scheduler, chance }: NetworkParts,
  commits: SplitCommits,
  key: ItemKey,
) {
  const { promise, resolve } = Promise.withResolvers<void>();
  scheduler.post({
    actor,
    label: `commits ${keyText(key)} (split)`,
    place: 'network',
    dueMs: scheduler.nowMs() + (chance.percent(50) ? 0 : lagMs(chance)),
    run: () => resolve(commits.commit(key)),
  });
  return promise;
}

/** Usually long enough for other requests to finish, and rarely longer than any grace period. */
function lagMs(chance: NetworkParts['chance']) {
  return chance.percent(90) ? chance.below(LAG_MS_END) : chance.delayMs();
}

/** A page may end early, or consist of two parts that were read at different times. */
async function faultyQuery(
  { actor, chance }: NetworkParts,
  request: QueryRequest,
  send: Table['query'],
) {
  if (!chance.percent(actor.faults.shortPage)) return await send(request);
  const { limit = Number.MAX_SAFE_INTEGER } = request;
  const first = await send({
    ...request,
    limit: Math.min(limit, 1 + chance.below(SHORT_PAGE_ITEMS_END)),
  });
  const left = limit - first.items.length;
  if (first.next === undefined || left === 0 || !chance.percent(actor.faults.split)) return first;
  const rest = await send({ ...request, limit: left, page: first.next });
  return { ...rest, items: [...first.items, ...rest.items] };
}

function keyText({ k, s }: ItemKey): string {
  return `${k}/${s}`;
}

function keysText(keys: readonly ItemKey[]): string {
  return keys.map(keyText).join(',');
}
