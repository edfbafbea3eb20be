/** Commands behind an outgoing proxy. Every address is a listener of the test. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { withProxyAdvice, withProxyFor } from '../../lib/core/outgoing-proxy.ts';
import { proxyConfig } from '../../lib/stores/aws/sdk/proxy-config.ts';
import { needsProxy } from '../../lib/system/use-proxy.ts';
import { runCli } from '../support/cli.ts';
import { startProxy } from '../support/forward-proxy.ts';
import { fullTest } from '../support/full-test.ts';
import { runScript } from '../support/run-script.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const CHOSEN = { VARVE_USE_PROXY: '1' };
const UPGRADE = 'upgrade --table varve-t --status';
const AUDIT = 'audit --store aws --table varve-t --bucket varve-b';
const LATER = '2100-01-01T00:00:00Z';
const ROLE = 'role_arn=arn:aws:iam::000000000000:role/r';

/** Answers as STS, SSO, an empty table and an empty service. */
async function answer(request): Promise<string> {
  const action = /Action=(AssumeRole\w*)/.exec((await request.toArray()).join(''))?.[1];
  if (action)
    return `<${action}Response><${action}Result><Credentials><AccessKeyId>fetched</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${LATER}</Expiration></Credentials></${action}Result></${action}Response>`;
  if (request.url.startsWith('/varve-b')) return '<ListBucketResult></ListBucketResult>';
  const roleCredentials = {
    accessKeyId: 'fetched',
    secretAccessKey: 's',
    sessionToken: 't',
    expiration: Date.parse(LATER),
  };
  return JSON.stringify({ items: [], has_more: false, Items: [], roleCredentials });
}

function writeProfiles(home: string): void {
  const cache = join(home, '.aws/sso/cache');
  mkdirSync(cache, { recursive: true });
  const token = join(cache, `${createHash('sha1').update('start').digest('hex')}.json`);
  writeFileSync(token, JSON.stringify({ accessToken: 't', expiresAt: LATER }));
  const profiles = [
    '[default]\naws_access_key_id=test\naws_secret_access_key=test',
    `[profile role]\n${ROLE}\nsource_profile=default`,
    `[profile web]\n${ROLE}\nweb_identity_token_file=${token}`,
    '[profile sso]\nsso_start_url=start\nsso_region=us-east-1\nsso_account_id=0\nsso_role_name=r',
  ];
  writeFileSync(join(home, '.aws/config'), profiles.join('\n'));
}

async function start({ isBlocked = true } = {}) {
  const signatures = [];
  const origin = createServer(async (request, response) => {
    signatures.push(request.headers.authorization);
    const isObject = /^\/varve-b\/\w/.test(request.url);
    if (isObject) response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
    else response.setHeader('content-type', 'application/json').end(await answer(request));
  });
  await once(origin.listen(0, '127.0.0.1'), 'listening');
  const { port } = origin.address();
  const proxy = await startProxy(port);
  const home = temporaryFolder();
  writeProfiles(home.path);
  onTestFinished(() => {
    proxy[Symbol.dispose]();
    home[Symbol.dispose]();
    origin.close();
  });
  const url = isBlocked ? `http://${proxy.blockedHost}` : `http://127.0.0.1:${port}`;
  const env = {
    NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
    HOME: home.path,
    HTTP_PROXY: proxy.url,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_ENDPOINT_URL: url,
    AWS_REGION: 'us-east-1',
    VARVE_URL: url,
  };
  const varve = (command, more = {}) =>
    new Promise((resolve) =>
      execFile(
        process.execPath,
        ['lib/cli/varve.ts', ...command.split(' ')],
        { env: { ...env, ...more } },
        (error, _, err) => resolve({ code: error ? error.code : 0, err }),
      ),
    );
  return { proxy, signatures, varve };
}

async function expectProxied(command: string, AWS_PROFILE: string) {
  const { signatures, varve } = await start();

  expect(await varve(command, { ...CHOSEN, AWS_PROFILE })).toEqual({ code: 0, err: '' });
  expect(signatures.at(-1)).toContain('Credential=fetched/');
}

test('DR12: a command and its credentials use the proxy', async () => {
  await expectProxied('streams list --sign lambda', 'web');
});

fullTest('DR12: so do the commands that open the table, with a role or SSO', async () => {
  await expectProxied(UPGRADE, 'sso');
  await expectProxied(AUDIT, 'role');
});

fullTest(
  "DR12: a table is reached directly with Node's switch alone, and with NO_PROXY",
  async () => {
    const { proxy, varve } = await start({ isBlocked: false });

    for (const env of [{ NODE_USE_ENV_PROXY: '1' }, { ...CHOSEN, NO_PROXY: '127.0.0.1' }])
      expect(await varve(UPGRADE, env)).toEqual({ code: 0, err: '' });
    expect(proxy.targets).toEqual([]);
  },
);

test('DR12: a failed connection names the choice', async () => {
  const { varve } = await start();

  expect(await varve(UPGRADE)).toEqual({
    code: 1,
    err: expect.stringContaining('proxy in HTTP_PROXY, set VARVE_USE_PROXY=1'),
  });
});

test('DR12: servers and handlers do not get the switch', () => {
  const env = { ...CHOSEN, HTTPS_PROXY: 'http://proxy.example' };

  expect(['serve', 'dev', 'local', 'qualify'].filter((name) => needsProxy(name, env))).toEqual([
    'qualify',
  ]);
});

test("DR12: a command's child processes get Node's switch", async () => {
  const program = `import { execFileSync } from 'node:child_process';
    import { switchToProxy } from './lib/system/use-proxy.ts';
    switchToProxy('deploy', process.env);
    execFileSync(process.execPath, ['-p', 'process.env.NODE_USE_ENV_PROXY'], { stdio: 'inherit' });`;
  const env = { ...CHOSEN, HTTP_PROXY: 'http://127.0.0.1:1' };

  expect(await runScript(['--input-type=module', '-e', program], env).result).toEqual({
    code: 0,
    output: '1\n',
  });
});

test.for([
  'ada:hush@127.0.0.1',
  'http://ada:x/hush@127.0.0.1',
  'http://ada:hush%@127.0.0.1',
  'http://ada:hush@127.0.0.1\r',
  // The start of this password would be taken for a port.
  'http://ada:1#hush@127.0.0.1',
])('DR12: the invalid proxy %j is refused without showing its password', async (url) => {
  const env = { ...CHOSEN, HTTPS_PROXY: url };
  const refusal =
    'HTTPS_PROXY must be a URL such as http://proxy.example:3128, with any password percent-encoded';

  expect(await runCli('cost', { env })).toMatchObject({ code: 2, err: `varve: ${refusal}\n` });
  // A clone's npm scripts start without the command.
  expect(() => proxyConfig(env)).toThrow(new Error(refusal));
});

fullTest('DR12: a command ends although a proxy that refused it keeps the connection', async () => {
  const { proxy, varve } = await start();
  await using refusing = createServer((_, response) => response.writeHead(407).end());
  refusing.on('connect', (_, socket) => {
    socket.resume().on('end', () => socket.destroy());
    socket.write('HTTP/1.1 407 Login required\r\n\r\n');
  });
  await once(refusing.listen(0, '127.0.0.1'), 'listening');
  const env = {
    ...CHOSEN,
    HTTP_PROXY: `http://127.0.0.1:${refusing.address().port}`,
    AWS_ENDPOINT_URL: `https://${proxy.blockedHost}`,
  };

  expect(await varve(UPGRADE, env)).toEqual({
    code: 1,
    err: expect.stringContaining('407 Login required. The proxy in HTTP_PROXY needs a valid login'),
  });
  // Only https takes a tunnel.
  for (const scheme of ['http', 'https']) {
    const VARVE_URL = `${scheme}://${proxy.blockedHost}`;
    const { err } = await varve('streams list', { ...env, HTTPS_PROXY: env.HTTP_PROXY, VARVE_URL });
    expect(err).toContain(`The proxy in ${scheme.toUpperCase()}_PROXY needs a valid login`);
    expect(err).not.toMatch(/cancelled|varve serve/);
  }
});

test.for([
  ['http://a', 407, 'The proxy in HTTP_PROXY needs a valid login'],
  ['https://a', 403, 'the proxy answered 403. Check the proxy in HTTPS_PROXY,'],
  [undefined, 407, 'HTTPS_PROXY or HTTP_PROXY'],
])('DR12: a tunnel to %s that gets %i is reported as: %s', ([url, status, advice]) => {
  const env = { ...CHOSEN, HTTP_PROXY: 'http://p', HTTPS_PROXY: 'http://p' };
  const cause = { code: 'UND_ERR_ABORTED', message: `Proxy response (${status}) !== 200` };
  const used = url ? withProxyFor(url, env) : env;

  expect(withProxyAdvice('Request was cancelled.', { cause }, used)).toContain(advice);
});
