/**
 * Older and newer instances rewrite one item while operators upgrade the table (PROTOCOL R27). The newer ones add an
 * attribute, which an older one drops if it reads and rewrites the item.
 */

import { StoreError, UnusableTable, unavailableError } from '../../../lib/ports/store-error.ts';
import { numberOf, numberValue, textValue } from '../../../lib/stores/aws/shared/attribute.ts';
import type { Item, ItemKey, Table } from '../../../lib/stores/aws/shared/table.ts';
import { REGISTRY } from '../../../lib/stores/aws/shared/table-key.ts';
import {
  guardLayout,
  LAYOUT_KEY,
  upgradeLayout,
} from '../../../lib/stores/aws/shared/table-layout.ts';
import { createChance } from '../chance.ts';
import { CALM, STORM } from '../faults.ts';
import { demand } from '../oracle/violation.ts';
import type { Process, World } from '../world.ts';

const MINUTE_MS = 60_000;
/** The clock error that docs/upgrading.md allows. */
const SKEW_MS_MAX = MINUTE_MS;
const OLDER_LAYOUT = 13;
const ADDRESS = { table: 't', region: 'r' };
const ROUNDS = 40;
/** An operator's write can land long after its time was computed. */
const SLOW_WRITES = { ...STORM, late: 30 };
const SHARED: ItemKey = { k: 'shared', s: 's' };

const itemOf = ({ k, s }: ItemKey, rest: Item = {}): Item => ({
  k: textValue(k),
  s: textValue(s),
  ...rest,
});

class UpgradeOracle {
  readonly #world: World;
  /** Whether a build of an older layout has used the table. */
  #isOld: boolean;
  #hasStructure = false;
  isAsked = false;

  constructor(world: World, isOld: boolean) {
    this.#world = world;
    this.#isOld = isOld;
  }

  stored({ k }: ItemKey, name: string): number | undefined {
    const item = this.#world.table.items().find((one) => one['k'].S === k);
    return item?.[name] && numberOf(item, name);
  }

  check(): void {
    const version = this.stored(LAYOUT_KEY, 'v') ?? 1;
    this.#isOld ||= version === OLDER_LAYOUT;
    const mayBeRaised = this.isAsked || !this.#isOld;
    demand(
      version <= OLDER_LAYOUT || mayBeRaised,
      'ROLLBACK_BLOCKED',
      () => `layout ${version} without an upgrade`,
    );
    const hasStructure = this.stored(SHARED, 'x') !== undefined;
    demand(
      hasStructure || !this.#hasStructure,
      'STRUCTURE_LOST',
      () => 'an older instance dropped it',
    );
    demand(!hasStructure || mayBeRaised, 'STRUCTURE_EARLY', () => 'written without an upgrade');
    this.#hasStructure = hasStructure;
  }
}

/** Starts every process, so the scenario needs no cast. */
export async function beginUpgrade(
  world: World,
  { seed }: { readonly seed: number },
): Promise<{ readonly world: World; readonly oracle: UpgradeOracle }> {
  const chance = createChance(seed, 'upgrade');
  const start = ['empty', 'layout 1'][chance.below(8)] ?? 'layout 13';
  const items = [
    itemOf(SHARED, { n: numberValue(0) }),
    ...(start === 'empty' ? [] : [itemOf({ k: REGISTRY, s: 'stream' })]),
    ...(start === 'layout 13' ? [itemOf(LAYOUT_KEY, { v: numberValue(OLDER_LAYOUT) })] : []),
  ];
  for (const item of items) await world.table.put({ item }, 'repair');
  const oracle = new UpgradeOracle(world, start !== 'empty');
  const trueClock = world.process('time', { faults: CALM, skewMs: 0 }).clock;
  const pause = ({ clock }: Process, msEnd: number) =>
    clock.wait(chance.below(msEnd), new AbortController().signal);

  function instance(name: string, open: (process: Process) => () => Promise<void>): void {
    const skewMs = chance.below(2 * SKEW_MS_MAX) - SKEW_MS_MAX;
    world.process(name, { skewMs }).run(async (process) => {
      const request = open(process);
      for (let round = 0; round < ROUNDS; round++) {
        await pause(process, 2 * MINUTE_MS);
        await request().catch(ignoreStoreError);
      }
    });
  }

  for (const number of [1, 2]) {
    instance(`older ${number}`, olderInstance);
    instance(`newer ${number}`, (process) => {
      const { table, check } = guardLayout(process.table, process.clock, { address: ADDRESS });
      return async () => {
        const isPromised =
          trueClock.nowMs() >=
          (oracle.stored(LAYOUT_KEY, 't') ?? Number.POSITIVE_INFINITY) + SKEW_MS_MAX;
        try {
          await check();
        } catch (error) {
          if (!(error instanceof UnusableTable)) throw error;
          return demand(!isPromised, 'TABLE_REFUSED', () => error.message);
        }
        await table.update(
          {
            key: SHARED,
            lateEffect: 'concurrent',
            update: 'SET #x = :one ADD #n :one',
            values: { ':one': numberValue(1) },
          },
          'once',
        );
      };
    });
    const attempts = chance.below(3);
    world.process(`operator ${number}`, { faults: SLOW_WRITES }).run(async (process) => {
      for (let attempt = 0; attempt < attempts; attempt++) {
        await pause(process, 10 * MINUTE_MS);
        oracle.isAsked = true;
        await upgradeLayout(process.table, process.clock).catch(ignoreStoreError);
      }
    });
  }
  return { world, oracle };
}

/** A build of layout 13: it trusts a check for five minutes, and writes only the attributes that it knows. */
function olderInstance({ table, clock }: Process): () => Promise<void> {
  let checkedMs = Number.NEGATIVE_INFINITY;
  async function guard(): Promise<void> {
    const nowMs = clock.nowMs();
    if (Math.abs(nowMs - checkedMs) < 5 * MINUTE_MS) return;
    if ((await raiseToOlder(table)) > OLDER_LAYOUT) throw unavailableError('newer layout');
    checkedMs = nowMs;
  }
  return async () => {
    await guard();
    const read = numberOf((await table.get(SHARED)) ?? {}, 'n');
    await guard();
    const item = itemOf(SHARED, { n: numberValue(read + 1) });
    await table.put(
      { item, condition: '#n = :read', values: { ':read': numberValue(read) } },
      'once',
    );
  };
}

async function raiseToOlder(table: Table): Promise<number> {
  const { item = {} } = await table.update(
    {
      key: LAYOUT_KEY,
      update: 'SET #v = :version',
      condition: 'attribute_not_exists(#v) OR #v < :version',
      values: { ':version': numberValue(OLDER_LAYOUT) },
    },
    'repair',
  );
  return numberOf(item, 'v');
}

function ignoreStoreError(error: unknown): void {
  if (!(error instanceof StoreError)) throw error;
}
