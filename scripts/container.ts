/** The entry point of the image and, with the argument `health`, its health check. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { argv, env, exit } from 'node:process';
import { parseArgs } from 'node:util';
import { SERVER_FLAGS } from '../lib/config/flags.ts';

/** Passes the address to the health check, which gets the container's variables but not its arguments. */
const ADDRESS_FILE = env['VARVE_ADDRESS_FILE'] ?? '';

// Kubernetes sets VARVE_PORT=tcp://… for a service named varve, and VARVE_AMQP_PORT for one named varve-amqp.
for (const [name, value] of Object.entries(env))
  if (/^VARVE_(?:\w+_)?PORT$/.test(name) && value?.startsWith('tcp://')) delete env[name];

// The server reports wrong arguments.
const { values: flags } = parseArgs({ options: SERVER_FLAGS, strict: false });
const setting = (name: string) =>
  flags[name] ?? env[`VARVE_${name.toUpperCase().replaceAll('-', '_')}`];

function address(): string {
  const listening = String(flags['host'] ?? '0.0.0.0');
  const host = ['0.0.0.0', '::'].includes(listening) ? '127.0.0.1' : listening;
  const scheme = setting('tls-cert') ? 'https' : 'http';
  return `${scheme}://${host.includes(':') ? `[${host}]` : host}:${setting('port') ?? 4600}`;
}

function checkHealth(): void {
  const url = existsSync(ADDRESS_FILE) ? readFileSync(ADDRESS_FILE, 'utf8') : address();
  // The certificate is for the public name, and the request carries no secret.
  (url.startsWith('https') ? https : http).get(
    `${url}/health/ready`,
    { rejectUnauthorized: false },
    ({ statusCode }) => exit(statusCode === 200 ? 0 : 1),
  );
}

async function serve(): Promise<void> {
  // Even an empty name selects AWS, so that a broken deployment fails instead of writing to its own disk.
  const isAws = (setting('bucket') ?? setting('table')) !== undefined;
  argv.splice(2, 0, '--host=0.0.0.0', '--insecure', ...(isAws ? ['--store=aws'] : []));
  // Before 0.3.0, `--store embedded` used a volume at /varve/.varve.
  if (!existsSync('.varve')) env['VARVE_DATA'] ??= join(import.meta.dirname, '../../data');
  try {
    writeFileSync(ADDRESS_FILE, address());
  } catch {
    // The health check then goes by the variables alone.
  }
  await import('../lib/server.ts');
}

if (argv[2] === 'health') checkHealth();
else await serve();
