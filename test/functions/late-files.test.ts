/** An instance that cannot load a file on first use, beside a complete one on the same table. */
import { copyFileSync, cpSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { builtFunctions } from '../support/lambda/built-functions.ts';

const SCHEDULE = { cron: '* * * * *', queue: 'q', message: { text: 'a' } };
const POLICY = { pattern: '^a', definition: { max_length: 5 } };
const CONTEXT = { awsRequestId: 'id', getRemainingTimeInMillis: () => 6_000 };

let log: string;

beforeEach(() => {
  const variables = { VARVE_BUCKET: 'b', VARVE_TABLE: 't', AWS_REGION: 'local' };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  vi.stubGlobal('sharedAws', { table: createMemoryTable(), objects: createMemoryObjects() });
  log = '';
  vi.spyOn(process.stdout, 'write').mockImplementation((line) => {
    log += line;
    return true;
  });
});
afterEach(() => void vi.restoreAllMocks().unstubAllEnvs().unstubAllGlobals());

/** Starts instances from a new folder, whose late files `prepare` writes. */
async function startStage(prepare?: (late: string) => void) {
  const built = await builtFunctions();
  const folder = mkdtempSync(join(built.folder, 'stage-'));
  const repair = () =>
    cpSync(join(built.folder, 'late'), join(folder, 'late'), { recursive: true });
  const [api, deliver] = ['api.cjs', 'deliver.cjs'].map((name) => {
    copyFileSync(join(built.folder, name), join(folder, name));
    return createRequire(import.meta.url)(join(folder, name));
  });
  (prepare ?? repair)(join(folder, 'late'));
  async function request(line: string, body = {}) {
    const [method, rawPath] = line.split(' ');
    const event = {
      rawPath,
      rawQueryString: '',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
      requestContext: { http: { method }, authorizer: { iam: {} } },
    };
    return await api.buffered(event, CONTEXT);
  }
  return { request, repair, deliver: () => deliver.handler({}, CONTEXT).catch(() => {}) };
}

function writeTruncated(late: string): void {
  mkdirSync(late);
  for (const name of ['croner', 're2js']) writeFileSync(join(late, `${name}.cjs`), 'var a = {');
}

describe.each([
  ['missing', () => {}],
  ['truncated', writeTruncated],
])('a %s file', (_, prepare) => {
  test.each([
    ['PUT /v1/schedules/s', SCHEDULE, 'croner'],
    ['PUT /v1/policies/p', POLICY, 're2js'],
  ])('DR8: makes %s a server error, and the log names it', async (line, body, name) => {
    const { request } = await startStage(prepare);
    await request('PUT /v1/queues/q');

    expect(await request(line, body)).toMatchObject({ statusCode: 500 });
    expect(log).toContain(`late/${name}.cjs`);
  });

  test('DR8: leaves a due schedule to the next run', async () => {
    const [complete, broken] = [await startStage(), await startStage(prepare)];
    await complete.request('PUT /v1/queues/q');
    await complete.request('PUT /v1/schedules/s', SCHEDULE);
    vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 61_000);

    await broken.deliver();
    await complete.deliver();

    expect(log).not.toContain('schedule is damaged');
    expect((await complete.request('POST /v1/queues/q/receive')).body).toContain('x-scheduled-at');
  });

  test('DR8: fails the stored policies only until it loads', async () => {
    const [complete, broken] = [await startStage(), await startStage(prepare)];
    await complete.request('PUT /v1/policies/p', POLICY);
    expect(await broken.request('PUT /v1/streams/a')).toMatchObject({ statusCode: 500 });

    broken.repair();

    expect(await broken.request('PUT /v1/streams/a')).toMatchObject({ statusCode: 201 });
  });
});
