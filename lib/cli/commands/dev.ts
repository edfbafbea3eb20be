/** `varve dev`: makes a handler file the push target of a group or queue on a local server (SPEC DV1). */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { realpathSync, statSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { Command } from 'commander';
import type { Group } from '../../client/group.ts';
import type { Push } from '../../client/push.ts';
import { optional } from '../../health/loading.ts';
import { WatchedHandler } from '../dev/watched-handler.ts';
import { shellWord } from '../shared/advice.ts';
import { examples, integer, milliseconds, position, UsageError } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { type Server, startServer } from '../start-server.ts';
import { findOwner, type OwnerArguments, ownerOf, withBacklog } from './push.ts';

interface DevOptions extends OwnerArguments {
  readonly file: string;
  readonly handler: string;
  readonly start?: number | string;
  readonly batchSize: number;
  readonly timeout?: number;
  readonly external?: readonly string[];
}

const PATH = '/varve-dev/';
/** The longest that a target can have. Calls of several partitions wait for each other. */
const TARGET_TIMEOUT_MS = 300_000;

export function addDev(program: Command, context: Context): void {
  program
    .command('dev <file> [stream] [group]')
    .description('run an SQS-style handler on a local group or queue, and reload it on save')
    .option('--queue <name>', 'a queue, instead of [stream] [group]')
    .option('--handler <name>', 'the exported function', 'handler')
    .option(
      '--start <position>',
      'where a new group begins, or group:NAME (default: first)',
      position,
    )
    .option('--batch-size <count>', 'messages per call', integer, 10)
    .option('--timeout <duration>', 'time after which a call fails (default: 30s)', milliseconds)
    .option(
      '--external <package>',
      'do not bundle this package; repeatable',
      (name: string, all: string[] = []) => [...all, name],
    )
    .addHelpText(
      'after',
      examples('dev billing.ts orders billing', 'dev shop.js --queue emails --handler send'),
    )
    .action(async (...[file, stream, group, flags]) => {
      const options: DevOptions = { ...flags, file, stream, group };
      if (!statSync(file, { throwIfNoEntry: false })?.isFile())
        throw new UsageError(
          `${file} is not a file; name the handler's JavaScript or TypeScript file first`,
        );
      if (flags.timeout < 1_000 || flags.timeout > TARGET_TIMEOUT_MS)
        throw new UsageError('--timeout must be from 1s to 5m');
      const server = await startIfMissing(context);
      await develop(context, options, server).finally(() => server?.close());
    });
}

async function startIfMissing(context: Context): Promise<Server | undefined> {
  const { url } = context.address;
  const { hostname, port } = new URL(url);
  if (!/^(?:localhost|127(?:\.\d+){3}|\[::1\])$/.test(hostname))
    throw new UsageError(
      `varve dev needs a server on this machine, not ${url}; unset VARVE_URL, or pass --url 127.0.0.1:4600`,
    );
  const isMissing = await fetch(`${url}/health/live`).then(
    () => false,
    ({ cause }) => cause?.code === 'ECONNREFUSED',
  );
  if (!isMissing) return undefined;
  const server = await startServer({ port: Number(port || 80) });
  await context.print(
    { server: server.url },
    `started a server at ${server.url}; its data is deleted on exit`,
  );
  return server;
}

async function develop(
  context: Context,
  options: DevOptions,
  server: Server | undefined,
): Promise<void> {
  const owner = await findOwner(context, options);
  const { target, name } = ownerOf(context, owner);
  await requireNoTarget(target, owner);
  const stop = context.interrupt();
  const stopped = Promise.race([
    once(stop, 'abort'),
    new Promise((end) => context.host.on('SIGHUP', end)),
  ]);
  // Only the server learns this path, so no web page or other user can call the handler.
  const path = PATH + randomUUID();
  const isOwn = async () => (await optional(target.describe()))?.url?.endsWith(path);
  let newGroup: Group | undefined;
  // Resuming ends the wait that follows calls to a handler that could not be loaded.
  const { handler, loaded } = createHandler(context, options, async () => {
    if (!(await isOwn())) return;
    await target.resume();
    await newGroup?.redrive();
  });
  const hook = createServer((request, response) => {
    if (request.url !== path) return void response.writeHead(404).end();
    answer(context, handler, request).then(
      ([status, body]) => response.writeHead(status).end(body),
      () => response.destroy(),
    );
  });
  try {
    await handler.watch();
    await Promise.race([loaded, stopped]);
    if (stop.aborted) return;
    await once(hook.listen(0, '127.0.0.1'), 'listening');
    newGroup = await createMissing(context, { ...options, ...owner });
    const url = `http://127.0.0.1:${(hook.address() as AddressInfo).port}${path}`;
    const secrets = [`whsec_${btoa(randomUUID())}`];
    const limits = { batchSize: options.batchSize, concurrency: 1, timeout: TARGET_TIMEOUT_MS };
    const { backlog } = await target.set(
      { url, secrets, format: 'sqs', ...limits },
      { ifAbsent: true },
    );
    await context.print(
      { backlog },
      `${withBacklog(`${name} is pushed to ${options.file}`, backlog)}. Ctrl-C stops.`,
    );
    await stopped;
  } finally {
    await handler.close();
    hook.close();
    if (!server && (await isOwn())) await target.delete({ ifExists: true });
    hook.closeAllConnections();
  }
}

async function requireNoTarget(
  target: Push,
  { queue, stream, group }: OwnerArguments,
): Promise<void> {
  const existing = await optional(target.describe());
  if (existing === undefined) return;
  const words = (queue === undefined ? [stream, group] : ['--queue', queue])
    .map(shellWord)
    .join(' ');
  const origin = existing.url?.includes(PATH)
    ? ' from a varve dev that is running or was killed'
    : '';
  const other =
    queue === undefined ? 'name a new group, which gets the same messages' : 'use another queue';
  throw new Error(
    `${queue ?? group} already has a push target${origin}; ${other}, or run "varve push delete ${words}"`,
  );
}

/** Returns the group if it is new, so that its dead messages are only this handler's. */
async function createMissing(context: Context, options: DevOptions): Promise<Group | undefined> {
  const { client } = context;
  const { queue, superStream, stream = '', group: name = '', start } = options;
  const created = (what: string) => context.print({ created: what }, `created ${what}`);
  const [source, label] =
    queue === undefined
      ? [client.stream(stream), `stream ${stream}`]
      : [client.queue(queue), `queue ${queue}`];
  if (!superStream && !(await optional<object>(source.describe()))) {
    await source.declare();
    await created(label);
  }
  const group =
    queue === undefined &&
    client.group(superStream ? { superStream: stream, name } : { stream, name });
  if (group && !(await optional(group.info()))) {
    await group.declare(start === undefined ? {} : { start });
    await created(`group ${name}`);
    return group;
  }
  if (start !== undefined)
    context.warn('--start applies only to a new group; to move one, use "varve groups seek"');
  return undefined;
}

/** `loaded` is the outcome of the first build. */
function createHandler(context: Context, options: DevOptions, onReload: () => Promise<unknown>) {
  const { file, external = [], timeout: timeoutMs = 30_000 } = options;
  let onFirst: ((error: string | undefined) => void) | undefined;
  const loaded = new Promise<void>((resolve, reject) => {
    onFirst = (error) => (error ? reject(new Error(`cannot load ${file}`)) : resolve());
  });
  const handler = new WatchedHandler({
    file: realpathSync(file),
    handler: options.handler,
    external,
    timeoutMs,
    env: { ...context.host.env, VARVE_URL: context.address.url },
    onOutput: (output) => show(context, { output }, output),
    onLoad(error) {
      if (error)
        show(
          context,
          { error },
          `${error}\n${onFirst ? '' : 'messages wait until you save a fix\n'}`,
        );
      else if (!onFirst) {
        show(context, { reloaded: file }, `reloaded ${file}\n`);
        onReload().catch(({ message }) => context.warn(message));
      }
      onFirst?.(error);
      onFirst = undefined;
    },
  });
  return { handler, loaded };
}

async function answer(
  context: Context,
  handler: WatchedHandler,
  request: IncomingMessage,
): Promise<[status: number, body: string]> {
  const event = (await json(request)) as {
    Records: { messageId: string; varve: { offset: number }; attributes: Record<string, string> }[];
  };
  const offsets = event.Records.map(({ varve }) => varve.offset);
  const attempt = Math.max(
    ...event.Records.map(({ attributes }) => Number(attributes['ApproximateReceiveCount'])),
  );
  const heading = `call with ${offsets.length > 1 ? 'offsets' : 'offset'} ${offsets.join(', ')} (attempt ${attempt})\n`;
  const reply = await handler.call(event, () => show(context, { offsets, attempt }, heading));
  // A 503 counts as no attempt.
  if (reply === undefined) return [503, 'the handler is not loaded'];
  show(
    context,
    reply,
    'error' in reply ? `failed: ${reply.error}\n` : `returned ${reply.result}\n`,
  );
  if ('error' in reply) return [500, reply.error];
  const listed = [JSON.parse(reply.result)?.batchItemFailures ?? []].flat();
  if (
    listed.some((one) => !event.Records.some(({ messageId }) => messageId === one?.itemIdentifier))
  )
    context.warn(
      'each entry of batchItemFailures must be { itemIdentifier: record.messageId }; an unknown id fails the whole batch',
    );
  return [200, reply.result];
}

function show(context: Context, fields: object, text: string): void {
  void (context.options.json ? context.print(fields) : context.write(text));
}
