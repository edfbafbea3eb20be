/**
 * `varve console` serves the web console on loopback and forwards its requests with the user's credentials. A random
 * path prefix keeps web pages and other users of the machine from borrowing them.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { gunzipSync } from 'node:zlib';
import type { Command } from 'commander';
import { basic, bearer } from '../../client/transport/token.ts';
import { UsageError } from '../../core/usage-error.ts';
import { loadConsolePage } from '../../protocols/http/system/console-page.ts';
import { examples, integer } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';

const REQUEST_HEADERS = /^(?:accept|authorization|content-type|varve-.*)$/;
const RESPONSE_HEADERS = /^(?:content-type|content-security-policy|retry-after|x-.*|varve-.*)$/;

export function addConsole(program: Command, context: Context): void {
  program
    .command('console')
    .description('serve the web console locally, with your credentials for the service')
    .option('--port <port>', 'port on 127.0.0.1 (default: a free one)', integer)
    .addHelpText('after', examples('console --url https://abc123.lambda-url.eu-west-1.on.aws'))
    .action(({ port = 0 }) => serve(context, port));
}

async function serve(context: Context, port: number): Promise<void> {
  if (port > 65_535) throw new UsageError('--port must be at most 65535');
  // Reports a wrong address or missing credentials in the terminal.
  await context.client.service.whoami();
  const page = await loadConsolePage();
  const html = withTarget(gunzipSync(page.gzipped).toString(), context.target);
  const prefix = `/${randomBytes(16).toString('hex')}`;
  const server = createServer((request, response) => {
    const { url = '' } = request;
    const path = url.slice(prefix.length);
    if (url === prefix) response.writeHead(302, { location: `${prefix}/` }).end();
    else if (!url.startsWith(`${prefix}/`))
      response
        .writeHead(403, { 'content-type': 'text/plain' })
        .end('Open the full address that "varve console" printed.\n');
    else if (path === '/') response.writeHead(200, page.headers).end(html);
    else forward(context, path, { request, response }).catch((error) => fail(response, error));
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const stopped = once(context.interrupt(), 'abort');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${prefix}/`;
  await context.print({ url }, `Console for ${context.address.url}: ${url}`);
  await stopped;
  server.close().closeAllConnections();
}

/** The page's own address is on loopback for every service, so it does not show where the console acts. */
function withTarget(html: string, target: string): string {
  const tag = `<meta name="varve-target" content="${encodeURIComponent(target)}">`;
  return html.replace('<title>', `${tag}\n<title>`);
}

async function forward(
  context: Context,
  path: string,
  { request, response }: { request: IncomingMessage; response: ServerResponse },
): Promise<void> {
  const abort = new AbortController();
  response.once('close', () => abort.abort());
  const headers = pick(Object.entries(request.headers), REQUEST_HEADERS);
  const { login } = context.address;
  if (context.token) headers['authorization'] ??= bearer(context.token);
  else if (login) headers['authorization'] ??= basic(login);
  const body = await buffer(request);
  const upstream = await context.fetch(context.address.url + path, {
    method: request.method ?? 'GET',
    headers,
    ...(body.length > 0 && { body }),
    redirect: 'manual',
    signal: abort.signal,
  });
  response.writeHead(upstream.status, {
    ...pick([...upstream.headers], RESPONSE_HEADERS),
    'cache-control': 'no-store',
  });
  await pipeline(upstream.body ?? [], response);
}

function pick(headers: readonly [string, unknown][], names: RegExp): Record<string, string> {
  return Object.fromEntries(
    headers.filter(([name]) => names.test(name)).map(([name, value]) => [name, String(value)]),
  );
}

function fail(response: ServerResponse, error: Error): void {
  if (response.headersSent) return;
  const message = `varve console could not forward the request: ${error.message}`;
  response
    .writeHead(502, { 'content-type': 'application/problem+json' })
    .end(
      JSON.stringify({ code: 'bad_gateway', message, retryable: true, side_effects: 'possible' }),
    );
}
