import { defineConfig } from 'vitest/config';
import { OWN_SUITES, QUICK_FILES } from './test/suites/suites.ts';
import { SHARED_OPTIONS } from './test/support/vitest-options.ts';

/** They change globals or start many threads. */
const ISOLATED = ['test/functions/**/*.test.ts', 'test/contract/thread-*.test.ts'];
/** `vi.mock` needs Vite's module runner and a fresh module cache. */
const MOCKING = [
  'test/aws/express/quiet-queues.test.ts',
  'test/aws/shared/table-layout.test.ts',
  'test/aws/restore/{take-over,restore-sequences,table-and-bucket}.test.ts',
];
/** A worker's heap grows with each file, and a large one slows down every later test, so these get their own workers. */
const COSTLY = ['test/**/*.{slow,full}.test.ts', 'test/{combinations,services}/**/*.test.ts'];

/** A file belongs to the first project that matches it. `npm test` runs `quick`, and `npm run test:slow` the others. */
const PROJECTS = [
  { name: 'mocking', include: MOCKING, isolate: true, experimental: {} },
  { name: 'isolated', include: ISOLATED, isolate: true },
  { name: 'costly', include: COSTLY },
  { name: 'quick', include: QUICK_FILES, testTimeout: 60_000 },
  { name: 'other', include: ['test/**/*.test.ts'] },
];

const EXCLUDED = [
  ...SHARED_OPTIONS.exclude,
  ...Object.values(OWN_SUITES).map((folder) => `${folder}/**`),
];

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
