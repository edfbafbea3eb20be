/**
 * Starts LocalStack without Docker on a free loopback port. Node processes replace its function containers, and
 * ministack the DynamoDB Local behind its DynamoDB. Run this file to use it by hand.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { interruptSignal } from '../../../lib/cli/shared/interruption.ts';
import { ownerEnvironment } from '../../../scripts/local/deploy.ts';
import { startEmulator } from '../../../scripts/local/emulator.ts';
import { ROOT, run } from '../../../scripts/local/tools.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

/** The last release of the open-source package, which starts without an account. */
const VERSION = '2026.3.0';
/** Each pin prevents a crash at start. */
const PACKAGES = [
  `localstack-core[runtime]==${VERSION}`,
  'cbor2<6',
  'pyOpenSSL==25.3.0',
  'service-identity<25',
];
const SERVICES = 's3,sts,cloudformation,iam,logs,events,sns,cloudwatch,lambda,dynamodb,ssm';
const START_MS_MAX = 300_000;

interface LocalStack {
  readonly url: string;
  readonly ministackUrl: string;
  /** The downloads and connections that launch.py has prevented, one on each line. */
  refusals(): string;
  stop(): Promise<void>;
}

/** For commands that use LocalStack's account and its Function URLs. */
export function commandEnvironment(url: string): Record<string, string> {
  const preload = new URL('localhost-names.mjs', import.meta.url);
  return { ...ownerEnvironment(url), NODE_OPTIONS: `--import=${preload}` };
}

async function install(): Promise<string> {
  const folder = join(ROOT, 'node_modules', '.cache', `localstack-${VERSION}`);
  const [python, complete] = [join(folder, 'bin', 'python'), join(folder, 'complete')];
  if (existsSync(complete)) return python;
  rmSync(folder, { recursive: true, force: true });
  process.stderr.write(`installing LocalStack ${VERSION} into ${folder} ...\n`);
  await run('python3.13', ['-m', 'venv', folder])
    .catch(() =>
      run('micromamba', ['create', '-y', '-p', folder, '-c', 'conda-forge', 'python=3.13', 'pip']),
    )
    .catch((cause) => {
      throw new Error('LocalStack needs python3.13 or micromamba on PATH', { cause });
    });
  await run(python, ['-m', 'pip', 'install', '--quiet', '--no-compile', ...PACKAGES]);
  writeFileSync(complete, '');
  return python;
}

async function listening() {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return { server, port: (server.address() as AddressInfo).port };
}

export async function startLocalStack(onLog?: (text: string) => void): Promise<LocalStack> {
  const python = await install();
  const ministack = await startEmulator();
  const [gateway, vendor] = [await listening(), await listening()];
  gateway.server.close();
  const folder = temporaryFolder();
  const refusalsFile = join(folder.path, 'refusals');
  writeFileSync(refusalsFile, '');
  const refusals = () => readFileSync(refusalsFile, 'utf8');
  const child = spawn(python, [join(import.meta.dirname, 'launch.py')], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: {
      PATH: process.env['PATH'],
      HOME: folder.path,
      TMPDIR: folder.path,
      FILESYSTEM_ROOT: folder.path,
      OVERRIDE_IN_DOCKER: '0',
      GATEWAY_LISTEN: `127.0.0.1:${gateway.port}`,
      LOCALSTACK_HOST: `localhost:${gateway.port}`,
      SERVICES,
      // On a busy machine, a request that has to load its service can time out.
      EAGER_SERVICE_LOADING: '1',
      NODE: process.execPath,
      FUNCTION_WORKER: fileURLToPath(new URL('./function-worker.ts', import.meta.url)),
      REFUSALS_FILE: refusalsFile,
      DYNAMODB_LOCAL_PORT: new URL(ministack.url).port,
      // No Docker client may find a daemon.
      DOCKER_HOST: `tcp://127.0.0.1:${vendor.port}`,
      DISABLE_EVENTS: '1',
      DNS_ADDRESS: '0',
      SKIP_SSL_CERT_DOWNLOAD: '1',
      S3_SKIP_SIGNATURE_VALIDATION: '0',
      AWS_EC2_METADATA_DISABLED: 'true',
      // After a call to a missing service, LocalStack contacts its vendor even with events disabled.
      API_ENDPOINT: `http://127.0.0.1:${vendor.port}`,
      ANALYTICS_API: `http://127.0.0.1:${vendor.port}`,
    },
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data) => {
      output = (output + data).slice(-8_000);
      onLog?.(String(data));
    });
  const closed = once(child, 'close');
  const stop = async () => {
    // It keeps no data that a clean shutdown would save.
    child.kill('SIGKILL');
    await closed;
    await ministack.stop();
    vendor.server.close();
    folder[Symbol.dispose]();
  };

  const url = `http://127.0.0.1:${gateway.port}`;
  const lateMs = performance.now() + START_MS_MAX;
  while (child.exitCode === null && performance.now() < lateMs) {
    if (output.includes('Ready.')) return { url, ministackUrl: ministack.url, refusals, stop };
    await pause(100);
  }
  await stop();
  throw new Error(`LocalStack did not start:\n${output}`);
}

if (import.meta.main) {
  const interrupted = once(interruptSignal(), 'abort');
  const localstack = await startLocalStack((text) => process.stderr.write(text));
  const variables = Object.entries(commandEnvironment(localstack.url));
  process.stdout.write(`export ${variables.map((pair) => pair.join('=')).join(' ')}\n`);
  await interrupted;
  await localstack.stop();
}
