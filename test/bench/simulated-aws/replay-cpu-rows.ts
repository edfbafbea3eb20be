/**
 * The real CPU time of eight packers and of eight concurrent scans, each in a new process that reads
 * a bucket on the loopback interface through the SDK. A rate is the lower of the modelled one and the
 * CPU-bound one of the warm process.
 */
import { elapsedMs } from '../../../lib/cli/cost/function-cpu.ts';
import { MEMORY_MB, runFunction } from './function-process.ts';
import { createHistory } from './histories.ts';
import { modelPacking, modelRead } from './replay-rows.ts';

export const STREAMS = Array.from({ length: 8 }, (_, at) => `s${at}`);

/** Summaries would let the 1% filter skip most blocks of large events. */
export const filterFor = (bytes: number) => (bytes <= 4_096 ? '1%' : 'no skips');

async function measureCpu({ seed, bytes, count, autoExpress = true }) {
  const history = createHistory({ seed, bytes, noise: 1, streams: STREAMS });
  await history.fleet.run(history.publishSingles(count, autoExpress));
  await history.fleet.run(history.seal());
  const filter = filterFor(bytes);
  const modelScan = () => modelRead(history, filter, STREAMS);
  const steps = [
    ['unpacked scans', 'scan', modelScan],
    ['packers', 'pack', () => modelPacking(history)],
    ['packed scans', 'scan', modelScan],
  ];
  const figures = {};
  for (const [name, work, model] of steps) {
    const task = { work, filter, streams: STREAMS, warmsUp: true };
    const usage = await runFunction(history.fleet, task);
    const warm = usage.warm / history.matches.all;
    const { rate } = await model();
    figures[`${name}: cold CPU µs/event`] = usage.cold / history.matches.all;
    figures[`${name}: warm CPU µs/event`] = warm;
    figures[`${name}: modelled/s`] = rate;
    figures[`${name}: events/s`] = Math.min(rate, 1e6 / elapsedMs(warm, MEMORY_MB[work]));
  }
  return figures;
}

/** `count` is per stream. */
export const SHAPES = {
  '256 B, auto_express: all': { bytes: 256, count: 4_096, autoExpress: 'all' },
  '256 B, from S3': { bytes: 256, count: 512 },
  '4 KiB': { bytes: 4_096, count: 512 },
  '64 KiB': { bytes: 65_536, count: 400 },
  // Leaves room for the key and the header.
  '1 MiB': { bytes: 1_048_000, count: 60 },
};

export const REPLAY_CPU_ROWS = Object.fromEntries(
  Object.entries(SHAPES).map(([name, shape]) => [
    `replay CPU: ${name}`,
    ({ seed }) => measureCpu({ seed, ...shape }),
  ]),
);
