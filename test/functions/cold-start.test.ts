/** What a new instance of the API loads, each time in a process of its own. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { builtFunctions } from '../support/lambda/built-functions.ts';

const INSTANCE = `
  const [file, requests] = process.argv.slice(1);
  const { buffered } = await import(process.getBuiltinModule('url').pathToFileURL(file));
  await new Promise((resolve) => setTimeout(resolve, 0));
  const initEndMs = Date.now();
  const responses = [];
  for (const [line, body, accept = '*/*'] of JSON.parse(requests)) {
    const [method, rawPath] = line.split(' ');
    const event = {
      rawPath,
      rawQueryString: '',
      headers: { 'content-type': 'application/json', accept },
      body: JSON.stringify(body ?? {}),
      requestContext: { http: { method }, authorizer: { iam: {} } },
    };
    responses.push(await buffered(event, { awsRequestId: 'id', getRemainingTimeInMillis: () => 9000 }));
  }
  const files = Object.keys(process.getBuiltinModule('module').createRequire(file).cache);
  const late = files.flatMap((path) => /late.(\\w+)\\.cjs$/.exec(path)?.[1] ?? []);
  const hasFetch = process.moduleLoadList.some((name) => name.includes('undici'));
  process.stdout.write('\\n' + JSON.stringify({ initEndMs, responses, late, hasFetch }), process.exit);`;

async function runInstance(...requests: (readonly unknown[])[]) {
  const file = join((await builtFunctions()).folder, 'api.js');
  const env = {
    AWS_LAMBDA_FUNCTION_NAME: 'api',
    AWS_REGION: 'local',
    VARVE_BUCKET: 'bucket',
    VARVE_TABLE: 'table',
  };
  const args = ['--no-warnings', '--input-type=module', '-e', INSTANCE, file];
  const output = execFileSync(process.execPath, [...args, JSON.stringify(requests)], { env });
  const result = JSON.parse(String(output).split('\n').at(-1));
  expect(result.responses.filter(({ statusCode }) => statusCode >= 300)).toEqual([]);
  return result;
}

test('DR8: publishing, reading and receiving load neither fetch nor a late file', async () => {
  const used = await runInstance(
    ['PUT /v1/streams/s'],
    ['POST /v1/streams/s/messages'],
    ['GET /v1/streams/s/messages'],
    ['PUT /v1/queues/q'],
    ['POST /v1/queues/q/messages'],
    ['POST /v1/queues/q/receive'],
  );

  expect(used).toMatchObject({ hasFetch: false, late: [] });
});

test.each([
  ['console', ['GET /', {}, 'text/html']],
  ['openapi', ['GET /v1/docs']],
  ['re2js', ['PUT /v1/policies/p', { pattern: '^a', definition: { max_length: 5 } }]],
  ['croner', ['PUT /v1/schedules/s', { cron: '0 9 * * *', queue: 'q', message: { text: 'a' } }]],
])('DR8: %s loads with the first request that needs it', async (name, request) => {
  expect((await runInstance(['PUT /v1/queues/q'], request)).late).toEqual([name]);
});

test('DR8: the application is built during init', async () => {
  const { initEndMs, responses } = await runInstance(['GET /metrics']);

  const [, seconds] = /^varve_process_start_time_seconds (\S+)/m.exec(responses[0].body);
  expect(Math.round(seconds * 1_000)).toBeLessThan(initEndMs);
});
