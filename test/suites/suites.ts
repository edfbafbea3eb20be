/** The path of a test file decides its suite. */
import { relative } from 'node:path';

/** The files of `npm test`, unless their names end in `.slow.test.ts` or `.full.test.ts`. */
export const QUICK_FILES = [
  'test/{core,wire,format,config,system,tidy,conformance}/**/*.test.ts',
  'test/{e2e/main-job,amqp/publishing,mqtt/messages,stream/messages,cli/apply}.test.ts',
];

/** The folders that need more than Node. Each is a project in `vitest.config.ts`, except `deployed`. */
export const OWN_SUITES = {
  amqp: 'test/e2e/amqp',
  aws: 'test/aws/emulator',
  console: 'test/e2e/console',
  crowd: 'test/e2e/crowd',
  deployed: 'test/e2e/deployed',
  durability: 'test/e2e/durability',
  functions: 'test/e2e/functions',
  localstack: 'test/e2e/localstack',
  mqtt: 'test/e2e/mqtt',
  package: 'test/e2e/package',
  producers: 'test/e2e/producers',
  runtimes: 'test/e2e/runtimes',
  simulation: 'test/simulation/long',
  stream: 'test/e2e/stream',
};

const VITEST = ['node_modules/vitest/vitest.mjs', 'run'];

/**
 * The arguments of Node for `npm test -- ARGS`. `files` are those of the arguments that select files. Each suite gets
 * a process of its own, because its setup changes the environment.
 */
export function commandsFor(args: readonly string[], files: readonly string[]): string[][] {
  const options = args.filter((arg) => !files.includes(arg));
  if (files.length === 0) {
    const hasProject = options.some((option) => option.startsWith('--project'));
    return [[...VITEST, ...(hasProject ? [] : ['--project=quick']), ...options]];
  }
  return Array.from(Map.groupBy(files, suiteOf), ([suite, own]) => {
    if (suite === undefined) return [...VITEST, ...own, ...options];
    // A whole suite can include files of other folders.
    const isWhole = own.some((file) => relative(OWN_SUITES[suite], file) === '');
    const program =
      suite === 'deployed' ? ['test/e2e/deployed/run.ts'] : [...VITEST, `--project=${suite}`];
    return [...program, ...(isWhole ? [] : own), ...options];
  });
}

function suiteOf(file: string): string | undefined {
  return Object.entries(OWN_SUITES).find(
    ([, folder]) => !relative(folder, file).startsWith('..'),
  )?.[0];
}

/** The suites below one of the given folders. They run only if they are named. */
export function omittedFolders(files: readonly string[]): string[] {
  return Object.values(OWN_SUITES).filter(
    (folder) =>
      !files.some((file) => relative(file, folder) === '') &&
      files.some((file) => /^\w/.test(relative(file, folder))),
  );
}

/** Vitest ignores these beside one that matches. An argument can be part of a path, and end in a line number. */
export function unmatched(files: readonly string[], existing: readonly string[]): string[] {
  return files.filter((file) => {
    const part = relative('.', file.replace(/:\d+$/, '')).toLowerCase();
    return !existing.some((path) => path.toLowerCase().includes(part));
  });
}
