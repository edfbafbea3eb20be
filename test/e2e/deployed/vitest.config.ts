import process from 'node:process';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { IS_FULL, IS_SHORT } from '../../support/full-run.ts';
import { SHARED_OPTIONS } from '../../support/vitest-options.ts';
import type { Stage } from './stage.ts';
import { createWhereabouts } from './whereabouts.ts';

const { functionUrl = '', client }: Partial<Stage> = JSON.parse(
  process.env['VARVE_TEST_CONFORMANCE_STAGE'] ?? '{}',
);
const standIns = process.env['VARVE_TEST_STAND_INS'] ?? '';

interface Part {
  readonly name: string;
  readonly files: string;
  /** Parts run in this order. */
  readonly order: number;
  readonly workers?: number;
  readonly env?: { readonly [name: string]: string };
}

function part({ name, files, order, workers = 1, env = {} }: Part): TestProjectInlineConfiguration {
  return {
    test: {
      ...SHARED_OPTIONS,
      name,
      include: [files],
      isolate: false,
      maxWorkers: workers,
      sequence: { groupOrder: order },
      env,
      testTimeout: 120_000,
      hookTimeout: 120_000,
    },
  };
}

/** Added by a plugin, because `--reporter` would replace a reporter in the config. */
const whereabouts = createWhereabouts(
  new Map([
    ['function-url', 'emulator'],
    ['stand-in', 'stand-in'],
  ]),
);

/** `npm test` covers the API in process. By default, only what an ingress can alter is repeated through the functions. */
function conformance(usual: string, short: string): string {
  const names = IS_SHORT ? short : usual;
  return `test/conformance/**/${IS_FULL ? '*' : `{${names}}{,.full}`}.test.ts`;
}
const BUFFERED = 'content-encoding,entity-tags,methods,request-ids,read-formats,read-plan';
const STREAMED = `${BUFFERED},message-bodies,event-stream,following-lines,waiting,list-streams,bindings,cloud-events,client-reading`;

/** Needs the stage that `npm test -- test/e2e/deployed` deploys. */
export default defineConfig({
  plugins: [
    {
      name: 'whereabouts',
      // Called for each part.
      configureVitest({ vitest, project }) {
        if (project.name === 'removal') vitest.config.reporters.push(whereabouts);
      },
    },
  ],
  test: {
    projects: [
      part({
        name: 'function-url',
        files: conformance(BUFFERED, 'content-encoding,read-plan'),
        order: 1,
        env: {
          VARVE_TEST_FRONT: 'emulator',
          VARVE_TEST_URL: functionUrl,
          AWS_ACCESS_KEY_ID: client?.accessKeyId ?? '',
          AWS_SECRET_ACCESS_KEY: client?.secretAccessKey ?? '',
        },
      }),
      part({
        name: 'stand-in',
        files: conformance(STREAMED, 'content-encoding,following-lines'),
        order: 2,
        workers: standIns.split(' ').length,
        env: { VARVE_TEST_FRONT: 'stand-in', VARVE_TEST_URL: standIns },
      }),
      part({ name: 'deployed', files: 'test/e2e/deployed/stage/*.test.ts', order: 3 }),
      part({ name: 'smoke', files: 'test/e2e/deployed/signed-smoke.test.ts', order: 4 }),
      part({ name: 'doctor', files: 'test/e2e/deployed/doctor.test.ts', order: 5 }),
      part({ name: 'upgrade', files: 'test/e2e/deployed/upgrade.test.ts', order: 6 }),
      part({ name: 'removal', files: 'test/e2e/deployed/removal.test.ts', order: 7 }),
      part({ name: 'template', files: 'test/e2e/deployed/template.test.ts', order: 8 }),
      part({ name: 'qualify', files: 'test/e2e/deployed/qualify.full.test.ts', order: 9 }),
      part({ name: 'local', files: 'test/e2e/deployed/local-stack.full.test.ts', order: 10 }),
      part({ name: 'region', files: 'test/e2e/deployed/second-region.test.ts', order: 11 }),
      part({ name: 'backlog', files: 'test/e2e/deployed/backlog/*.test.ts', order: 12 }),
      part({ name: 'console', files: 'test/e2e/deployed/console.full.test.ts', order: 13 }),
      part({ name: 'clone', files: 'test/e2e/deployed/clone.test.ts', order: 14 }),
    ],
  },
});
