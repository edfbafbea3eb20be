/** The path of a test file decides its suite. */
import { relative } from 'node:path';

/** The files of `npm test`, unless their names end in `.slow.test.ts` or `.full.test.ts`. */
export const QUICK_FILES = [
  'test/{core,wire,format,config,process,tidy,conformance}/**/*.test.ts',
  'test/{e2e/main-job,amqp/publishing,mqtt/messages,stream/messages,cli/apply}.test.ts',
];

/** The folders that need more than Node, by the npm script that runs them. */
export const OWN_SUITES = {
  'test:amqp': 'test/e2e/amqp',
  'test:aws': 'test/aws/emulator',
  'test:console': 'test/e2e/console',
  'test:crowd': 'test/e2e/crowd',
  'test:deployed': 'test/e2e/deployed',
  'test:durability': 'test/e2e/durability',
  'test:functions': 'test/e2e/functions',
  'test:localstack': 'test/e2e/localstack',
  'test:mqtt': 'test/e2e/mqtt',
  'test:package': 'test/e2e/package',
  'test:producers': 'test/e2e/producers',
  'test:runtimes': 'test/e2e/runtimes',
  'test:simulation': 'test/simulation/long',
  'test:stream': 'test/e2e/stream',
};

/** The commands for `npm test -- ARGS`. `files` are those of the arguments that select files. */
export function commandsFor(args: readonly string[], files: readonly string[]): string[][] {
  if (files.length === 0) return [['vitest', 'run', '--project=quick', ...args]];
  const options = args.filter((arg) => !files.includes(arg));
  return Array.from(Map.groupBy(files, scriptOf), ([script, own]) => [
    ...(script ? ['npm', 'run', script, '--'] : ['vitest', 'run']),
    ...own,
    ...options,
  ]);
}

function scriptOf(file: string): string | undefined {
  return Object.entries(OWN_SUITES).find(
    ([, folder]) => !relative(folder, file).startsWith('..'),
  )?.[0];
}

/** The suites below one of the given folders, which need their own script. */
export function omittedScripts(files: readonly string[]): string[] {
  const isBelow = (folder: string) => files.some((file) => /^\w/.test(relative(file, folder)));
  return Object.entries(OWN_SUITES).flatMap(([script, folder]) => (isBelow(folder) ? script : []));
}

/** Vitest ignores these beside one that matches. An argument can be part of a path, and end in a line number. */
export function unmatched(files: readonly string[], existing: readonly string[]): string[] {
  return files.filter((file) => {
    const part = relative('.', file.replace(/:\d+$/, '')).toLowerCase();
    return !existing.some((path) => path.toLowerCase().includes(part));
  });
}
