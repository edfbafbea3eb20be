/** Runs nginx on loopback with the configuration of the server's guide. Only ports and paths are replaced. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { createHash, randomInt, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'vitest';
import { readSource } from '../../tidy/source-files.ts';

const CONFIGURATION = /^```nginx\n(.*?)^```/ms.exec(readSource('docs/server.md').text)?.[1] ?? '';

export interface Ports {
  readonly http: number;
  readonly https: number;
  readonly varve: number;
}

export interface ProxiedRequest {
  readonly method: string;
  readonly status: number;
  readonly bytes: number;
}

/** Below the range that the system assigns, so that nothing takes one while its process restarts. */
export async function freePorts(): Promise<Ports> {
  const found = new Set<number>();
  while (found.size < 3) {
    const port = randomInt(20_000, 30_000);
    const probe = createServer().listen(port, '127.0.0.1');
    if (!(await once(probe, 'listening').catch(() => false))) continue;
    await once(probe.close(), 'close');
    found.add(port);
  }
  const [http, https, varve] = found;
  return { http, https, varve };
}

function wholeConfiguration(folder: string, { http, https, varve }: Ports): string {
  let servers = CONFIGURATION;
  for (const [written, used] of [
    ['listen 80;', `listen 127.0.0.1:${http};`],
    ['listen 443 ', `listen 127.0.0.1:${https} `],
    ['https://$host', `https://$host:${https}`],
    ['127.0.0.1:4600', `127.0.0.1:${varve}`],
    ['/etc/varve', folder],
  ]) {
    expect(servers).toContain(written);
    servers = servers.replaceAll(written, () => used);
  }
  expect(servers).not.toMatch(/listen (?!127\.0\.0\.1:)/);
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (kind) => `${kind}_temp_path ${folder}/${kind};`,
  );
  return `daemon off;
    pid ${folder}/nginx.pid;
    events {}
    http {
      log_format sizes '$request_method $status $request_length';
      access_log ${folder}/access.log sizes;
      ${temporary.join('\n')}
      ${servers}
    }`;
}

export class Nginx {
  /** The path of its self-signed certificate. */
  readonly certificate: string;
  readonly #folder: string;
  #process: ChildProcess | undefined;

  private constructor(folder: string) {
    this.#folder = folder;
    this.certificate = join(folder, 'chain.pem');
  }

  static async create(folder: string, ports: Ports): Promise<Nginx> {
    const nginx = new Nginx(folder);
    // Under root, the workers run as another user, and buffer large bodies here.
    chmodSync(folder, 0o755);
    await promisify(execFile)('openssl', [
      ...'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test'.split(' '),
      ...['-addext', 'subjectAltName=IP:127.0.0.1'],
      ...['-out', nginx.certificate, '-keyout', join(folder, 'key.pem')],
    ]);
    writeFileSync(join(folder, 'nginx.conf'), wholeConfiguration(folder, ports));
    return nginx;
  }

  /** How Chromium names a certificate to trust. */
  get keyHash(): string {
    const { publicKey } = new X509Certificate(readFileSync(this.certificate));
    const key = publicKey.export({ type: 'spki', format: 'der' });
    return createHash('sha256').update(key).digest('base64');
  }

  async start(): Promise<void> {
    const flags = ['-p', this.#folder, '-c', 'nginx.conf', '-e', 'error.log'];
    const child = spawn('/usr/sbin/nginx', flags, { stdio: ['ignore', 'ignore', 'inherit'] });
    await once(child, 'spawn');
    this.#process = child;
    // It writes this file once it listens, and removes it when it stops.
    const isListening = () => existsSync(join(this.#folder, 'nginx.pid'));
    await expect.poll(() => isListening() || child.exitCode !== null).toBe(true);
    expect(child.exitCode).toBeNull();
  }

  /** Also ends its open connections. */
  async stop(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child?.exitCode !== null) return;
    child.kill('SIGTERM');
    await once(child, 'exit');
  }

  /** The finished requests. */
  requests(): readonly ProxiedRequest[] {
    const lines = readFileSync(join(this.#folder, 'access.log'), 'utf8').split('\n').slice(0, -1);
    return lines
      .map((line) => line.split(' '))
      .map(([method, status, bytes]) => ({ method, status: Number(status), bytes: Number(bytes) }));
  }
}
