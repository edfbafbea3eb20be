/** The entry point of the image and, with the argument `health`, its health check. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import { join } from 'node:path';
import { argv, env, exit } from 'node:process';
import { parseServerFlags, type ServerFlags } from '../lib/cli/shared/server-flags.ts';

/** Passes the address to the health check, which gets the container's variables but not its arguments. */
const ADDRESS_FILE = env['VARVE_ADDRESS_FILE'] ?? '';

// Kubernetes sets VARVE_PORT=tcp://… for a service named varve, and VARVE_AMQP_PORT for one named varve-amqp.
for (const [name, value] of Object.entries(env))
  if (/^VARVE_(?:\w+_)?PORT$/.test(name) && value?.startsWith('tcp://')) delete env[name];

const setting = (flags: ServerFlags, name: string) =>
  flags[name] ?? env[`VARVE_${name.toUpperCase().replaceAll('-', '_')}`];

function address(flags: ServerFlags): string {
  const listening = String(flags['host'] ?? '0.0.0.0');
  const host = ['0.0.0.0', '::'].includes(listening) ? '127.0.0.1' : listening;
  const scheme = setting(flags, 'tls-cert') ? 'https' : 'http';
  return `${scheme}://${host.includes(':') ? `[${host}]` : host}:${setting(flags, 'port') ?? 4600}`;
}

function checkHealth(): void {
  const url = existsSync(ADDRESS_FILE) ? readFileSync(ADDRESS_FILE, 'utf8') : address({});
  // The certificate is for the public name, and the request carries no secret.
  (url.startsWith('https') ? https : http).get(
    `${url}/health/ready`,
    { rejectUnauthorized: false },
    ({ statusCode }) => exit(statusCode === 200 ? 0 : 1),
  );
}

async function serve(flags: ServerFlags): Promise<void> {
  // Even an empty name selects AWS, so that a broken deployment fails instead of writing to its own disk.
  const isAws = (setting(flags, 'bucket') ?? setting(flags, 'table')) !== undefined;
  // Before 0.3.0, `--store embedded` used a volume at /varve/.varve.
  if (!existsSync('.varve')) env['VARVE_DATA'] ??= join(import.meta.dirname, '../../data');
  try {
    writeFileSync(ADDRESS_FILE, address(flags));
  } catch {
    // The health check then goes by the variables alone.
  }
  const { runServer } = await import('../lib/server/server.ts');
  await runServer({
    ...(isAws && { store: 'aws' }),
    host: '0.0.0.0',
    ...flags,
  });
}

if (argv[2] === 'health') checkHealth();
else await serve(parseServerFlags(argv.slice(2)));
