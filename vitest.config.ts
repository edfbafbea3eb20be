import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { configDefaults, defineConfig } from 'vitest/config';
import { SHARED_OPTIONS } from './test/support/vitest-options.ts';

/** Suites with their own config and npm script. */
const OTHER_SUITES = [
  'test/aws/emulator/**',
  'test/e2e/*/*.test.ts',
  'test/e2e/deployed/**',
  'test/simulation/long/**',
];

/**
 * A file belongs to the first project that matches it. Files of one project share workers, which saves loading the
 * modules again. Separate projects bound each worker's heap, because a large one slows down every later test.
 */
const PROJECTS = [
  {
    // `vi.mock` needs Vite's module runner and a fresh module cache.
    name: 'mocking',
    include: ['test/aws/shared/table-layout.test.ts'],
    isolate: true,
    experimental: {},
  },
  {
    // These change globals or start many threads. The contracts are also the longest files, so they should start early.
    name: 'isolated',
    include: ['test/functions/**/*.test.ts', 'test/contract/*.test.ts'],
    isolate: true,
  },
  // Projects run in the order of their names, and the full run's longest file should start first.
  { name: 'combinations', include: ['test/combinations/*.test.ts'] },
  { name: 'conformance', include: ['test/conformance/**/*.test.ts'] },
  { name: 'stores', include: ['test/{aws,embedded,format,upgrade}/**/*.test.ts'] },
  { name: 'unit', include: ['test/**/*.test.ts'] },
];

/** Vitest would load these files only to skip all of their tests. */
function filteredOutFiles(): string[] {
  const filesWhere = (matches: (source: string) => boolean) =>
    globSync('test/**/*.test.ts', { cwd: import.meta.dirname }).filter((file) =>
      matches(readFileSync(join(import.meta.dirname, file), 'utf8')),
    );
  if (process.argv.includes('--tags-filter=!slow'))
    return filesWhere((source) => source.includes('@module-tag slow'));
  if (process.argv.includes('--tags-filter=slow'))
    return filesWhere((source) => !/slow/i.test(source));
  return [];
}

const EXCLUDED = [...configDefaults.exclude, ...OTHER_SUITES, ...filteredOutFiles()];

export default defineConfig({
  test: {
    maxWorkers: '100%',
    projects: PROJECTS.map((project, index) => {
      const earlier = PROJECTS.slice(0, index).flatMap(({ include }) => include);
      const exclude = [...EXCLUDED, ...earlier];
      return { test: { ...SHARED_OPTIONS, isolate: false, exclude, ...project } };
    }),
  },
});
