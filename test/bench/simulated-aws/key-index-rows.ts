/** A key's history on new instances of the API function, before and after a read has had the stream indexed. */
import { loadKeyIndexes } from '../../../lib/stores/aws/segments/key-index-list.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { createApiFunction, runTicking } from './api-function.ts';
import { createStage } from './stage.ts';
import { type HistoryShape, OLD_PIECES, writeHistory } from './written-history.ts';

const KEYS = 100_000;
const MINUTE_MS = 60_000;
const COMMANDS = 3;
const YEAR = 365 * 86_400;
const NEW_PIECES = { pieceMessages: 65_536, blockBytes: 128 * 1024 };

const HISTORIES: Record<string, Omit<HistoryShape, 'bytes'>> = {
  'ten million events in new pieces': { count: 10_000_000, ...NEW_PIECES },
  'a year at 0.1 a second in pieces of 0.5.0': {
    count: YEAR / 10,
    segmentMessages: 8_640,
    ...OLD_PIECES,
  },
  'a year at one a second in pieces of 0.5.0': {
    count: YEAR,
    segmentMessages: 86_400,
    ...OLD_PIECES,
  },
};

/** `book()` of examples/ledger. */
async function command(stage, key: string) {
  const stream = createApiFunction(stage).client().stream('s');
  const startMs = stage.clock.elapsedMs();
  const getsBefore = stage.objects.calls.get;
  const events = await runTicking(stage, async () => {
    const { length } = await Array.fromAsync(stream.read({ key, from: 0 }));
    await stream.publish({ key, text: 'booked' }, { idempotencyKey: `${key}@${length}` });
    return length;
  });
  const seconds = (stage.clock.elapsedMs() - startMs) / 1_000;
  return { seconds, events, gets: stage.objects.calls.get - getsBefore };
}

async function traceSeconds(stage, key: string): Promise<number> {
  const stream = createApiFunction(stage).client().stream('s');
  const startMs = stage.clock.elapsedMs();
  await runTicking(stage, () => Array.fromAsync(stream.trace({ key })));
  return (stage.clock.elapsedMs() - startMs) / 1_000;
}

async function medianCommand(stage, newKey: () => string) {
  const commands = [];
  while (commands.length < COMMANDS) commands.push(await command(stage, newKey()));
  return commands.toSorted((a, b) => a.seconds - b.seconds)[Math.floor(COMMANDS / 2)];
}

/** Until a few runs of `maintain` have changed nothing. Returns the indexes. */
async function awaitIndexes({ table, fastApi, sleep }) {
  const { streamId } = await fastApi.log.tail('s');
  for (let endBefore = -1; ;) {
    await sleep(3 * MINUTE_MS);
    const { indexes } = await loadKeyIndexes(table, streamId);
    const end = indexes.at(-1)?.end ?? 0;
    if (end === endBefore) return indexes;
    endBefore = end;
  }
}

async function measure(seed: number, shape: Omit<HistoryShape, 'bytes'>) {
  const stage = createStage(seed);
  const random = seededRandom(seed);
  const number = () => KEYS + Math.floor(random() * KEYS);
  await stage.run(writeHistory(stage, { ...shape, bytes: 256, hasAllKeys: true }));
  const unindexed = await command(stage, `k${number()}`);
  const indexes = await stage.run(awaitIndexes(stage));
  const own = await medianCommand(stage, () => `k${number()}`);
  const none = await medianCommand(stage, () => `new${number()}`);
  const trace = await traceSeconds(stage, `k${number()}`);
  stage.figures();
  return {
    'command without an index s': unindexed.seconds,
    'command s': own.seconds,
    'its events': own.events,
    'its GETs': own.gets,
    'command of a new key s': none.seconds,
    'trace s': trace,
    indexes: indexes.length,
    'index MB': indexes.reduce((sum, { bytes }) => sum + bytes, 0) / 1e6,
    'maintain s': stage.busySeconds('maintain'),
  };
}

export const KEY_INDEX_ROWS = Object.fromEntries(
  Object.entries(HISTORIES).flatMap(([name, shape]) =>
    [1, 2, 3].map((seed) => [`key index: ${name}, seed ${seed}`, () => measure(seed, shape)]),
  ),
);
