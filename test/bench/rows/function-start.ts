/** What a new function instance costs before it works. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildFunctions, FUNCTIONS } from '../../../scripts/build-functions.ts';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { startServerProcess } from '../../support/server-process.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';
import { median } from '../load.ts';

const STARTS = 15;

/** CPU time that each bundle takes to load, above an empty Node process. Starts alternate to even out noise. */
export async function measureFunctionStart() {
  using folder = temporaryFolder();
  await buildFunctions({ outdir: folder.path });
  writeFileSync(join(folder.path, 'empty.js'), '');
  const names = ['empty', ...FUNCTIONS];
  const rounds = Array.from({ length: STARTS }, () =>
    names.map((name) => loadMs(join(folder.path, `${name}.js`))),
  );
  const [emptyMs, ...medians] = names.map(
    (_, at) => rounds.map((round) => round[at]).sort((a, b) => a - b)[STARTS >> 1],
  );
  return Object.fromEntries(FUNCTIONS.map((name, at) => [`${name} ms`, medians[at] - emptyMs]));
}

function loadMs(file) {
  const program =
    'require(process.argv[1]); const { user, system } = process.cpuUsage(); process.stdout.write(String(user + system))';
  // A new instance has no compile cache.
  const env = { ...process.env, NODE_COMPILE_CACHE: undefined };
  return (
    Number(execFileSync(process.execPath, ['-e', program, file], { env, encoding: 'utf8' })) / 1_000
  );
}

const PUBLISH_TWICE = `
  const { buffered } = require(process.argv[1]);
  const loaded = performance.now();
  const event = {
    rawPath: '/v1/streams/cold/messages', rawQueryString: 'create=true', headers: { host: 'localhost' }, body: 'x'.repeat(256),
    requestContext: { domainName: 'localhost', http: { method: 'POST' } },
  };
  const publish = async () => {
    const { statusCode, body } = await buffered(event, { getRemainingTimeInMillis: () => 30000 });
    if (statusCode >= 300) throw new Error(body);
    return performance.now();
  };
  publish().then(async (first) => {
    process.stdout.write('\\n' + JSON.stringify([loaded, first, (await publish()) - first]));
    process.exit();
  });`;

/** Elapsed time since the start of the process. Lambda adds the start of its sandbox, and TLS. */
export async function measureColdPublish() {
  using folder = temporaryFolder();
  await buildFunctions({ outdir: folder.path });
  const emulator = await startEmulator();
  const env = {
    AWS_ENDPOINT_URL: emulator.url,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'test',
    AWS_SECRET_ACCESS_KEY: 'test',
    AWS_EC2_METADATA_DISABLED: 'true',
    VARVE_BUCKET: 'cold',
    VARVE_TABLE: 'cold',
  };
  try {
    await (
      await startServerProcess({
        data: folder.path,
        flags: ['--store=aws', '--create-store'],
        environment: env,
      })
    ).end();
    const run = () =>
      execFileSync(process.execPath, ['-e', PUBLISH_TWICE, join(folder.path, 'api.js')], {
        env,
        encoding: 'utf8',
      });
    // The first start creates the stream.
    const starts = Array.from({ length: STARTS + 1 }, () =>
      JSON.parse(run().split('\n').at(-1)),
    ).slice(1);
    const names = ['loaded ms', 'first publish ms', 'next publish ms'];
    return Object.fromEntries(
      names.map((name, at) => [name, median(starts.map((times) => times[at]))]),
    );
  } finally {
    await emulator.stop();
  }
}
