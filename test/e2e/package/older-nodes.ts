/** The client works on a Node that is too old for the rest of the package. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { connect } from '../../../lib/client/connect.ts';
import { VERSION } from '../../../lib/core/version.ts';
import { cached } from '../../../lib/system/tools.ts';

interface Installation {
  at(...names: string[]): string;
  sh(project: string, command: string, variables?: NodeJS.ProcessEnv): Promise<string>;
  install(project: string, source: string): Promise<void>;
  serve(project: string): Promise<{ url: string }>;
}

/** Prints what it read and worked on, and the key that signed a request. */
const CLIENT_PROGRAM = `
  const varve = connect({ fetch: signedFetch() });
  const stream = crypto.randomUUID();
  await varve.publisher({ stream, create: true }).publish({ text: 'hello' });
  await Promise.all(Array.from({ length: 20 }, () => varve.service.health()));
  for await (const message of connect({ transport: 'node' }).read({ stream })) console.log(message.text());
  const group = varve.group({ stream, name: 'g' });
  await group.declare();
  await group.work((job) => console.log(job.text()), { stopWhenIdle: true });
  const error = await varve.stream('nope').describe().catch((error) => error);
  console.log(error instanceof ClientError, new Nack('no').name);
  const echo = signedFetch({ fetch: async (_, init) => new Response(new Headers(init?.headers).get('authorization')) });
  console.log(/Credential=(\\w+)/.exec(await (await echo('http://127.0.0.1/')).text())?.[1]);`;
const CLIENT_OUTPUT = 'hello\nhello\ntrue Nack\ndummy';

const clientProgram = (client: string, signer: string): string =>
  `import { ClientError, connect, Nack } from '${client}';
  import { signedFetch } from '${signer}';${CLIENT_PROGRAM}`;

/** Uses the project `tarball`, which has the package. */
export function testOlderNodes({ at, sh, install, serve }: Installation): void {
  const programs = { NODE_22: '' };
  beforeAll(async () => {
    const { platform, arch } = process;
    const prefix = platform === 'darwin' && arch === 'arm64' ? 'node-bin' : 'node';
    const name = `${prefix}-${platform}-${arch}`;
    programs.NODE_22 = join(await cached(name, '22.15.0', 'the client supports it'), 'bin/node');
  });

  /** The output includes warnings. */
  const run = (project: string, command: string, url: string): Promise<string> =>
    sh(project, `${command} 2>&1`, {
      ...programs,
      VARVE_URL: url,
      AWS_ACCESS_KEY_ID: 'dummy',
      AWS_SECRET_ACCESS_KEY: 'dummy',
      AWS_REGION: 'eu-west-1',
      AWS_ENDPOINT_URL: url,
      AWS_EC2_METADATA_DISABLED: 'true',
    });

  test.for(['varve/client/aws', 'varve/client/lambda'])(
    'varve/client and %s work on Node 22.15',
    async (signer) => {
      const { url } = await serve('tarball');
      writeFileSync(at('tarball/signed.js'), clientProgram('varve/client', signer));

      expect(await run('tarball', '"$NODE_22" signed.js', url)).toBe(CLIENT_OUTPUT);
    },
  );

  test('the client installs alone, with its types and its signer, and works on Node 22.15', async () => {
    const { url } = await serve('tarball');
    const pack = 'node "$ROOT"/scripts/pack-client.ts light tarball/node_modules/varve/build';
    await sh('.', `mkdir light; ${pack}`);
    await install('client', at('light', `varve-client-${VERSION}.tgz`));
    writeFileSync(at('client/app.ts'), clientProgram('varve-client', 'varve-client/lambda'));
    const tsc = '"$ROOT"/node_modules/.bin/tsc --strict --module nodenext --target es2022';
    const manifest = readFileSync(at('client/node_modules/varve-client/package.json'), 'utf8');

    expect(JSON.parse(manifest).engines).toEqual({ node: '>=22.15' });
    expect(await sh('client', `${tsc} app.ts; ls node_modules`)).toBe('varve-client');
    expect(await run('client', '"$NODE_22" app.js', url)).toBe(CLIENT_OUTPUT);
  });

  test('AR9 DR20: varve/archive works on Node 26, and names the runtime that it needs on an older one', async () => {
    const { url } = await serve('tarball');
    await connect({ url }).stream('kept').publish({ text: 'a' }, { create: true });
    writeFileSync(
      at('tarball/archive.js'),
      `import { archiveHandler } from 'varve/archive';
      const handler = archiveHandler({ streams: 'kept', destination: 'kept' });
      console.log(JSON.stringify(await handler({}, { getRemainingTimeInMillis: () => 60_000 })));`,
    );

    const result: unknown = JSON.parse(await run('tarball', 'node archive.js', url));

    expect(result).toMatchObject({ streams: 1, messages: 1, complete: true });
    expect(await run('tarball', '("$NODE_22" archive.js || true)', url)).toContain(
      'use the runtime nodejs26.x',
    );
  });

  test('the command refuses an older Node', async () => {
    const command = '"$NODE_22" node_modules/.bin/varve --version 2>&1 >/dev/null || echo $?';

    expect(await sh('tarball', command, programs)).toBe(
      'varve: Node 26.15 or newer is needed, but this is v22.15.0\n1',
    );
  });
}
