/** Draws the cases of a seed, and runs one. */
import { createChance } from '../simulation/chance.ts';
import type { StoreKind } from '../support/memory-store.ts';
import { pairwiseRows, type Row } from './pairwise.ts';
import { Run } from './run.ts';
import { startServer } from './server.ts';
import { SOURCES, type SourceKind, SPACES } from './settings.ts';

export interface Case {
  /** Such as `1-queue-4-aws`: the seed, the source, the row and the store. */
  readonly name: string;
  readonly kind: SourceKind;
  readonly store: StoreKind;
  readonly row: Row;
}

/** Groups in which messages that have passed the filter wait for their first delivery (SPEC F9). */
const REFILTERED: readonly Row[] = [
  { ordering: 'key', on_failure: 'hold' },
  { ordering: 'stream' },
  { max_in_flight_per_key: 1 },
].flatMap((settings) =>
  SOURCES.group.consumers.map((consumer) => ({ ...settings, consumer, refilters: true })),
);

/** Groups that must lose nothing while retention wants to drop their whole backlog (SPEC T8, T29). */
const RACED: readonly Row[] = [
  { consumer: 'push', dead_letter_exchange: 'dead' },
  { consumer: 'push', dead_letter_exchange: 'dead', ordering: 'key', inactive_after: 1 },
  { consumer: 'push', ordering: 'key', on_failure: 'hold' },
  { consumer: 'http', ordering: 'key', on_failure: 'hold' },
  { consumer: 'http', dead_letter_exchange: 'dead', ordering: 'stream' },
  { consumer: 'http', dead_letter_exchange: 'dead', retain_retries: true },
  { consumer: 'http', dead_letter_exchange: 'dead', retain_retries: true, ordering: 'key' },
  {
    consumer: 'http',
    dead_letter_exchange: 'dead',
    retain_retries: true,
    max_in_flight_per_key: 1,
  },
];
const LIMITS: readonly Row[] = [{ max_age: 1 }, { max_length: 0 }, { max_length_bytes: 0 }];

export function casesOf(seed: number): Case[] {
  return Object.keys(SOURCES).flatMap((kind) => {
    // Few drawn rows are plain enough for joint claims and cached snapshots.
    const rows = [{ consumer: 'http' }, ...pairwiseRows(SPACES[kind], createChance(seed, kind))];
    const raced = RACED.map((row, at) => ({ ...row, limit: LIMITS[(seed + at) % LIMITS.length] }));
    if (kind === 'group') rows.push(...REFILTERED, ...raced);
    return rows.flatMap((row, index) =>
      ['embedded', 'aws'].map((store) => ({
        name: `${seed}-${kind}-${index}-${store}`,
        kind,
        store,
        row,
      })),
    );
  });
}

export function caseNamed(wanted: string): Case | undefined {
  return casesOf(Number.parseInt(wanted, 10)).find(({ name }) => name === wanted);
}

/** Returns the trace of the run. A failure includes it, and the command that replays the case. */
export async function checkCase({ name, kind, store, row }: Case): Promise<string[]> {
  const server = await startServer(store, createChance(0, `server ${name}`));
  const run = new Run(kind, server, createChance(0, `clients ${name}`));
  try {
    await server.time.run(run.play(row));
    return run.trace;
  } catch (cause) {
    const replay = `VARVE_TEST_CASE=${name} npx vitest run test/combinations/model.test.ts`;
    throw new Error([cause.message, ...run.trace, `Replay: ${replay}`].join('\n'), { cause });
  } finally {
    await server.time.run(run.switchTo().catch(run.fail).then(server.close));
  }
}
