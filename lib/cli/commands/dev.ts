/** `varve dev`: makes handler files the push targets of groups or queues on a local server (SPEC DV1). */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { resolve as resolvePath } from 'node:path';
import { json } from 'node:stream/consumers';
import type { Command } from 'commander';
import type { Push } from '../../client/push/push.ts';
import type { Group } from '../../client/resources/group.ts';
import { isLoopback } from '../../client/transport/hosts.ts';
import { THROWN_HEADER } from '../../core/push/target.ts';
import { shellWord } from '../../core/quote.ts';
import { fileText } from '../../core/text.ts';
import { UsageError } from '../../core/usage-error.ts';
import { optional } from '../../reports/loading.ts';
import { type Server, startServer } from '../../testing/start-server.ts';
import { originsOf, warnOfRefusedOrigins } from '../dev/cors-origins.ts';
import { type HandlerArguments, handlersOf } from '../dev/handler-arguments.ts';
import {
  type CalledRecord,
  describeLogLine,
  describeOffsets,
  describeResult,
  withHandlerFrames,
} from '../dev/plain-output.ts';
import { applyProject, watchProject } from '../dev/project-definitions.ts';
import { WatchedHandler } from '../dev/watched-handler.ts';
import { kindOf } from '../shared/advice.ts';
import { examples, integer, milliseconds, position, repeated } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { collecting } from '../shared/repeated-flags.ts';
import { findOwner, type OwnerArguments, ownerOf, withBacklog } from './push.ts';

interface DevOptions extends OwnerArguments, HandlerArguments {
  /** Starts each line of output, if several handlers run. */
  readonly label: string | undefined;
  readonly start?: number | string;
  readonly batchSize: number;
  readonly timeout?: number;
  readonly external?: readonly string[];
  readonly envFiles: readonly string[];
}

/** What the handlers of one command share. */
interface Session {
  /** Set if this command started the server. */
  readonly server: Server | undefined;
  readonly stop: AbortSignal;
  /** Resolves on `stop`. */
  readonly stopped: Promise<unknown>;
}

const PATH = '/varve-dev/';
/** The longest that a target can have. Calls of several partitions wait for each other. */
const TARGET_TIMEOUT_MS = 300_000;

export function addDev(program: Command, context: Context): void {
  program
    .command('dev <arguments...>')
    .usage('[options] <file> [stream] [group] | <file[#export]=stream/group or queue>...')
    .description('run handlers on local groups or queues, and reload them on save')
    .option('--queue <name>', 'a queue, instead of [stream] [group]')
    .option('--super-stream', '[stream] names a super stream')
    .option('--handler <name>', 'the exported function', 'handler')
    .option(
      '--start <position>',
      'where a new group begins, or group:NAME (default: first)',
      position,
    )
    .option('--batch-size <count>', 'messages per call', integer, 10)
    .option('--timeout <duration>', 'time after which a call fails (default: 30s)', milliseconds)
    .option('--external <package>', 'do not bundle this package; repeatable', repeated)
    .option(
      '--cors-origin <origin>',
      'allow a browser origin on the server that it starts; repeatable (VARVE_CORS_ORIGINS)',
      repeated,
    )
    .option(
      '--env-file <file>',
      'give the handlers the variables of this file that are not set; repeatable',
      collecting((file: string, earlier: string[] | false | undefined) =>
        repeated(file, earlier || []),
      ),
    )
    .option('--no-env-file', 'start without reading the .env of this folder')
    .addHelpText(
      'after',
      examples(
        'dev billing.ts orders billing',
        'dev shop.js --queue emails --handler send',
        'dev billing.ts=orders/billing shop.js#send=emails --env-file .env',
      ),
    )
    .action(async (words, flags) => {
      const envFiles = envFilesOf(context.host.cwd(), flags.envFile);
      const handlers = handlersOf(words, flags).map((one, _, { length }) => ({
        ...flags,
        ...one,
        envFiles,
        label: length > 1 ? one.source : undefined,
      }));
      if (flags.timeout < 1_000 || flags.timeout > TARGET_TIMEOUT_MS)
        throw new UsageError('--timeout must be from 1s to 5m');
      const origins = originsOf(context, flags.corsOrigin);
      const server = await startIfMissing(context, origins);
      await developAll(context, handlers, server).finally(() => server?.close());
    });
}

/** Without the `.env` that its project has, a handler could reach the real services that the shell names. */
function envFilesOf(folder: string, flag: readonly string[] | false | undefined): string[] {
  // `.env` is also a usual name for the folder of a Python environment.
  const isFile = (name: string) =>
    statSync(resolvePath(folder, name), { throwIfNoEntry: false })?.isFile();
  if (flag === undefined && isFile('.env'))
    throw new UsageError(
      'this folder has a .env; add --env-file .env to give the handlers its variables, or --no-env-file if they load it themselves or do not need it',
    );
  const names = flag || [];
  const missing = names.find((name) => !isFile(name));
  if (missing !== undefined) throw new UsageError(`--env-file ${missing}: there is no such file`);
  // The handler's process reads the files too, but reports a wrong encoding as an error of the handler.
  for (const name of names) fileText(readFileSync(resolvePath(folder, name)), `--env-file ${name}`);
  return names.map((name) => resolvePath(folder, name));
}

async function startIfMissing(
  context: Context,
  origins: readonly string[],
): Promise<Server | undefined> {
  const { url } = context.address;
  const { hostname, port } = new URL(url);
  if (!isLoopback(hostname))
    throw new UsageError(
      `varve dev needs a server on this machine, not ${url}; unset VARVE_URL, or pass --url 127.0.0.1:4600`,
    );
  const isMissing = await fetch(`${url}/health/live`).then(
    () => false,
    ({ cause }) => cause?.code === 'ECONNREFUSED',
  );
  if (!isMissing) {
    await warnOfRefusedOrigins(context, origins);
    return undefined;
  }
  const onLog = (line: string) => {
    const text = describeLogLine(line);
    if (text) context.warn(text);
  };
  const server = await startServer({
    port: Number(port || 80),
    args: origins.map((origin) => `--cors-origin=${origin}`),
    ...(!context.options.json && { onLog }),
  });
  await context.print(
    { server: server.url },
    `started a server at ${server.url}; its data is deleted on exit`,
  );
  return server;
}

/** A handler that cannot start ends all of them. */
async function developAll(
  context: Context,
  handlers: readonly DevOptions[],
  server: Server | undefined,
): Promise<void> {
  await applyProject(context, server !== undefined);
  const stopWatching = server && watchProject(context);
  const ending = new AbortController();
  const end = () => ending.abort();
  context.interrupt().addEventListener('abort', end);
  context.host.on('SIGHUP', end);
  const session = { server, stop: ending.signal, stopped: once(ending.signal, 'abort') };
  const runs = handlers.map((options) => develop(context, options, session).finally(end));
  await Promise.allSettled(runs);
  await stopWatching?.();
  await Promise.all(runs);
}

/** A name can contain a slash, so an existing queue takes precedence over `STREAM/GROUP`. */
async function ownerArguments({ client }: Context, options: DevOptions): Promise<OwnerArguments> {
  const { source } = options;
  if (source === undefined) return options;
  const [, stream, group] = /^(.+)\/([^/]+)$/s.exec(source) ?? [];
  const kind = await kindOf(client, source);
  // With several handlers, some may use a super stream and others a plain stream.
  const isOneOfSeveral = options.label !== undefined;
  if (stream !== undefined && kind !== 'queue') {
    const superStream =
      options.superStream === true &&
      (!isOneOfSeveral || (await optional(client.superStream(stream).describe())) !== undefined);
    return { stream, group, superStream };
  }
  if (
    kind === 'super stream' ||
    (kind === 'stream' && (await optional(client.stream(source).describe())))
  )
    throw new UsageError(
      `${source} is a ${kind}; add its group, as in ${options.file}=${source}/GROUP`,
    );
  const superStream = options.superStream === true && !isOneOfSeveral;
  return { queue: source, stream: undefined, group: undefined, superStream };
}

async function develop(
  context: Context,
  options: DevOptions,
  { server, stop, stopped }: Session,
): Promise<void> {
  const owner = await findOwner(context, await ownerArguments(context, options));
  const { target, name } = ownerOf(context, owner);
  await requireNoTarget(target, owner);
  // Only the server learns this path, so no web page or other user can call the handler.
  const path = PATH + randomUUID();
  const isOwn = async () => (await optional(target.describe()))?.url?.endsWith(path);
  let ownGroup: Group | undefined;
  // Resuming ends the wait that follows calls to a handler that could not be loaded.
  const { handler, loaded } = createHandler(context, options, async () => {
    if (!(await isOwn())) return;
    await target.resume();
    await ownGroup?.redrive();
  });
  const hook = createServer((request, response) => {
    if (request.url !== path) return void response.writeHead(404).end();
    answer(printer(context, options), handler, request).then(
      ([status, body, headers]) => response.writeHead(status, headers).end(body),
      () => response.destroy(),
    );
  });
  try {
    await handler.watch();
    await Promise.race([loaded, stopped]);
    if (stop.aborted) return;
    await once(hook.listen(0, '127.0.0.1'), 'listening');
    ownGroup = await createMissing(context, { ...options, ...owner }, server !== undefined);
    const url = `http://127.0.0.1:${(hook.address() as AddressInfo).port}${path}`;
    const secrets = [`whsec_${btoa(randomUUID())}`];
    const limits = { batchSize: options.batchSize, concurrency: 1, timeout: TARGET_TIMEOUT_MS };
    const { backlog } = await target.set(
      { url, secrets, format: 'sqs', ...limits },
      { ifAbsent: true, acceptLoss: true },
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
  { queue, stream, group, superStream }: OwnerArguments,
): Promise<void> {
  const existing = await optional(target.describe());
  if (existing === undefined) return;
  const flags = superStream ? ['--super-stream'] : [];
  const words = (queue === undefined ? [stream, group, ...flags] : ['--queue', queue])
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

/** Returns the group if it or the server is new, so that its dead messages are only this handler's. */
async function createMissing(
  context: Context,
  options: DevOptions,
  isNewServer: boolean,
): Promise<Group | undefined> {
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
  return (isNewServer && group) || undefined;
}

/** `loaded` is the outcome of the first build. */
function createHandler(context: Context, options: DevOptions, onReload: () => Promise<unknown>) {
  const { file, external = [], timeout: timeoutMs = 30_000 } = options;
  const { show } = printer(context, options);
  let onFirst: ((error: string | undefined) => void) | undefined;
  const loaded = new Promise<void>((resolve, reject) => {
    onFirst = (error) => (error ? reject(new Error(`cannot load ${file}`)) : resolve());
  });
  const handler = new WatchedHandler({
    file: realpathSync(file),
    handler: options.handler,
    envFiles: options.envFiles,
    external,
    timeoutMs,
    env: { ...context.host.env, VARVE_URL: context.address.url },
    onOutput: (output) => show({ output }, output),
    onLoad(error) {
      if (error)
        show({ error }, `${error}\n${onFirst ? '' : 'messages wait until you save a fix\n'}`);
      else if (!onFirst) {
        show({ reloaded: file }, `reloaded ${file}\n`);
        onReload().catch(({ message }) => context.warn(message));
      }
      onFirst?.(error);
      onFirst = undefined;
    },
  });
  return { handler, loaded };
}

async function answer(
  { show, warn }: Printer,
  handler: WatchedHandler,
  request: IncomingMessage,
): Promise<[status: number, body: string, headers?: Record<string, string>]> {
  const event = (await json(request)) as { Records: CalledRecord[] };
  const offsets = event.Records.map(({ varve }) => varve.offset);
  const attempt = Math.max(
    ...event.Records.map(({ attributes }) => Number(attributes['ApproximateReceiveCount'])),
  );
  const heading = `call with ${describeOffsets(event.Records)} (attempt ${attempt})\n`;
  const reply = await handler.call(event, () => show({ offsets, attempt }, heading));
  // A 503 counts as no attempt.
  if (reply === undefined) return [503, 'the handler is not loaded'];
  if ('error' in reply) {
    show(reply, `failed: ${reply.error}\n`);
    const { thrown = { errorMessage: reply.error } } = reply;
    return [500, JSON.stringify(thrown), { [THROWN_HEADER]: 'true' }];
  }
  const { text, hasUnknownId } = describeResult(reply.result, event.Records);
  show(reply, text);
  if (hasUnknownId)
    warn(
      'each entry of batchItemFailures must be { itemIdentifier: record.messageId }; an unknown id fails the whole batch',
    );
  return [200, reply.result];
}

interface Printer {
  show(fields: object, text: string): void;
  warn(message: string): void;
}

function printer(context: Context, { label }: DevOptions): Printer {
  const labelled = (text: string) => (label ? text.replace(/^(?=.)/gm, () => `[${label}] `) : text);
  return {
    show: (fields, text) =>
      void (context.options.json
        ? context.print({ source: label, ...fields })
        : context.write(labelled(withHandlerFrames(text)))),
    warn: (message) => context.warn(labelled(message)),
  };
}
