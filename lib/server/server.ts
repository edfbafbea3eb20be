/**
 * The server process (`varve serve`, `npm start`). Connects a store to the HTTP application and shuts down cleanly on a
 * signal. A startup error prints one line and exits with code 1, or with 2 for an invalid setting.
 */

import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import process from 'node:process';
import { createSecureContext } from 'node:tls';
import { EXIT } from '../cli/shared/root-command.ts';
import { parseServerFlags, type ServerFlags } from '../cli/shared/server-flags.ts';
import { printableLines } from '../core/quote.ts';
import { SERVER_PAUSE_MS_MAX } from '../core/uptime.ts';
import { VERSION } from '../core/version.ts';
import type { Meter } from '../ports/meter.ts';
import { StoreError } from '../ports/store-error.ts';
import type { StoreDependencies } from '../ports/store-ports.ts';
import type { AuditLog } from '../ports/telemetry.ts';
import {
  type RunningServer,
  type ServeOptions,
  startServing,
} from '../protocols/http/server/serve.ts';
import { createBodyBudget } from '../protocols/http/shared/body-budget.ts';
import { createCrossOrigin } from '../protocols/http/shared/cross-origin.ts';
import { rejectForeign } from '../protocols/http/shared/request.ts';
import { createTurns } from '../protocols/http/shared/turns.ts';
import { createHttpMetrics } from '../protocols/http/system/http-metrics.ts';
import { InputBudget } from '../protocols/sockets/input-budget.ts';
import type { Listener, ListenerOptions } from '../protocols/sockets/listener.ts';
import { createRateLimiter } from '../services/access/rate-limiter.ts';
import type { Components } from '../services/components.ts';
import { createComponents } from '../services/create-components.ts';
import { withOrphanRemoval } from '../services/delayed/drop-orphans.ts';
import { resumeLeases } from '../services/groups/resume-leases.ts';
import { runGroupReviews } from '../services/groups/review-groups.ts';
import { runMaintenanceLoop } from '../services/maintenance/maintenance-loop.ts';
import { runUptimeLoop } from '../services/maintenance/uptime-loop.ts';
import type { NodeView, OpenConnection } from '../services/management/broker-view.ts';
import { withPolicyRollout } from '../services/policies/change-policies.ts';
import { runReportLoop } from '../services/push/report-targets.ts';
import { hostRunners } from '../services/push/start-runners.ts';
import {
  CLOCK_CHECK_MS,
  createClockCheck,
  runDeadlineLoop,
} from '../services/scheduled/deadline-loop.ts';
import { DUE_WORK } from '../services/scheduled/due-work.ts';
import { createLogMetrics } from '../services/shared/log-metrics.ts';
import { Presence } from '../services/subscriptions/presence.ts';
import {
  createOverloadCollector,
  startGarbageCollection,
} from '../stores/embedded/shared/garbage-collection.ts';
import { diskSpace } from '../stores/embedded/sqlite/disk-space.ts';
import { FolderError } from '../stores/embedded/sqlite/folder-error.ts';
import { nodeFigures } from '../system/node-figures.ts';
import {
  createLoopCheck,
  LOOP_CHECK_MS,
  registerProcessMetrics,
} from '../system/process-metrics.ts';
import { createPrometheusMeter, type PrometheusMeter } from '../system/prometheus-meter.ts';
import { createServerLog } from '../system/server-log.ts';
import { createSystemClock } from '../system/system-clock.ts';
import { createSystemRandom } from '../system/system-random.ts';
import { AccessConfigError, openAuthenticator } from './config/access-config.ts';
import { type OpenedStore, openStore } from './config/open-store.ts';
import { createPushCaller } from './config/push-config.ts';
import { parseConfig, type ServerConfig } from './config/server-config.ts';
import { describeAwsStore } from './config/service-config.ts';
import { usesAws } from './config/store-config.ts';

/** Polling interval for delayed messages and leases created by other processes. */
const POLL_MS = 60_000;

/** Each is loaded only if its port is set. */
const GATEWAYS = [
  {
    title: 'AMQP 0-9-1',
    schemes: ['amqp', 'amqps'],
    flag: '--amqp-port',
    port: 'amqpPort',
    listen: async (options: ListenerOptions, config: ServerConfig) =>
      (await import('../protocols/amqp/listener.ts')).listenAmqp({
        ...options,
        version: VERSION,
        vhost: config.vhost,
        bodyBytesMax: config.amqpBodyBytesMax,
      }),
  },
  {
    title: 'MQTT',
    schemes: ['mqtt', 'mqtts'],
    flag: '--mqtt-port',
    port: 'mqttPort',
    listen: async (options: ListenerOptions, config: ServerConfig) =>
      (await import('../protocols/mqtt/listener.ts')).listenMqtt({
        ...options,
        expiryMs: config.mqttExpiryMs,
        onOverload: createOverloadCollector(),
        // A page cannot borrow the browser's credentials, because MQTT sends its own.
        checkOrigin: (headers) => {
          if (!config.insecure && !options.access)
            rejectForeign(headers, createCrossOrigin(config.corsOrigins), config.tls && 'https');
        },
      }),
  },
  {
    title: 'RabbitMQ streams',
    schemes: ['rabbitmq-stream', 'rabbitmq-stream+tls'],
    flag: '--stream-port',
    port: 'streamPort',
    listen: async (options: ListenerOptions, config: ServerConfig) =>
      (await import('../protocols/stream/listener.ts')).listenStream({
        ...options,
        version: VERSION,
        vhost: config.vhost,
        advertised: config.streamAddress,
      }),
  },
] as const;

/** Resolves once the server listens. It ends the process when it stops, or cannot start. */
export async function runServer(flags: ServerFlags): Promise<void> {
  const parsed = parseConfig({ flags, environment: await environmentFor(flags) });
  if (parsed.kind === 'reject') exitWith(EXIT.usage, parsed.reason);
  await start(parsed.config).catch(fail);
}

/** Adds the region that the other commands would choose (SPEC DR10). The AWS SDK is slow to load. */
async function environmentFor(flags: ServerFlags): Promise<NodeJS.ProcessEnv> {
  const { env } = process;
  if (!usesAws({ flags, environment: env })) return env;
  const { findRegion } = await import('../deploy/stage/choose-region.ts');
  const region = await findRegion(env).catch(({ message }: Error) => exitWith(EXIT.usage, message));
  return { ...env, AWS_REGION: region };
}

async function start(config: ServerConfig): Promise<void> {
  process.umask(0o077);
  const [clock, meter] = [createSystemClock(), createPrometheusMeter()];
  const { telemetry, audit, flush } = createServerLog(process.stderr, { meter, clock });
  const parts = { clock, random: createSystemRandom(), meter, telemetry };
  const security = await openSecurity(config, { ...parts, audit });
  const store = await openStore(config.store, {
    ...parts,
    maintainEveryMs: config.maintainEveryMs,
    pauseMsMax: SERVER_PAUSE_MS_MAX,
  });
  const components = assemble(config, store, parts);
  await resumeLeases(components, telemetry);
  const served: Served = { store, components, security, directory: new Set() };
  const gateways = await serveGateways(config, served, parts);
  const server = await serve(config, served, parts);
  // The greeting is not worth stopping for. The listener of the `varve` command would exit.
  process.stdout.removeAllListeners('error').on('error', () => {});
  process.stdout.write(printableLines(greeting(config, server.address, gateways)));
  const ending = new AbortController();
  const maintenance = { ...parts, waker: store.waker, everyMs: config.maintainEveryMs };
  const maintained = runMaintenanceLoop(
    withPolicyRollout(withOrphanRemoval(store.maintenance, components), components),
    maintenance,
    ending.signal,
  );
  const recorded = runUptimeLoop(store.uptime, parts, ending.signal);
  const timed = { components, telemetry: parts.telemetry, everyMs: POLL_MS };
  const runners = hostRunners(timed, ending.signal);
  const reports = runReportLoop(timed, ending.signal);
  const reviews = runGroupReviews(components, ending.signal);
  setInterval(createClockCheck(timed), CLOCK_CHECK_MS).unref();
  const loops = DUE_WORK.map((work) => runDeadlineLoop(timed, work, ending.signal));
  endOnSignal(async () => {
    ending.abort();
    await Promise.all([server.close(), gateways?.close()]);
    await Promise.all([maintained, recorded, runners, reports, reviews, ...loops]);
    await store.close();
    await flush();
  });
  if (process.env['VARVE_SUPERVISED']) attachToParent(urlOf(config, server.address));
}

/** Reports the address and stops with the parent, so that no orphan keeps the folder locked. */
function attachToParent(url: string): void {
  const stop = () => process.emit('SIGTERM', 'SIGTERM');
  if (process.connected) process.once('disconnect', stop).send?.(url);
  else stop();
}

interface Served {
  readonly security: Security;
  readonly store: OpenedStore;
  readonly components: Components;
  readonly directory: Set<() => OpenConnection>;
}

interface Gateways {
  readonly listeners: readonly ((typeof GATEWAYS)[number] & { listener: Listener })[];
  close(): Promise<void>;
}

/** Starts the protocols that have a port. They share one presence record, which outlasts their connections. */
async function serveGateways(
  config: ServerConfig,
  { store, components, security, directory }: Served,
  { meter, telemetry }: ServerParts,
): Promise<Gateways | undefined> {
  const wanted = GATEWAYS.filter(({ port }) => config[port] !== undefined);
  if (wanted.length === 0) return undefined;
  const presence = new Presence({
    components,
    telemetry,
    ownsStore: config.store.kind === 'embedded',
  });
  const inputBudget = new InputBudget();
  meter.reading(
    {
      kind: 'gauge',
      name: 'varve_listener_input_bytes',
      help: 'Input of AMQP and stream connections that waits for the store.',
    },
    () => inputBudget.backlogBytes,
  );
  const shared = {
    ...security,
    components,
    presence,
    inputBudget,
    directory,
    meter,
    telemetry,
    host: config.host,
    takeTurn: createTurns({ batchSizeMax: 256 }).take,
  };
  const listeners: Gateways['listeners'][number][] = [];
  const close = async () => {
    await Promise.all(listeners.map(({ listener }) => listener.close()));
    await presence.stop();
  };
  await presence.start();
  for (const gateway of wanted) {
    const port = config[gateway.port] ?? 0;
    try {
      listeners.push({ ...gateway, listener: await gateway.listen({ ...shared, port }, config) });
    } catch (cause) {
      await close();
      await store.close();
      throw new StartupError(listenError(cause, { ...config, port }, gateway.flag), { cause });
    }
  }
  return { listeners, close };
}

async function serve(
  config: ServerConfig,
  { store, components, security, directory }: Served,
  { meter, telemetry }: ServerParts,
): Promise<RunningServer> {
  const { host, port, insecure, corsOrigins } = config;
  const bodies = createBodyBudget();
  const startedMs = components.clock.nowMs();
  const node: NodeView = {
    figures: () =>
      nodeFigures(config.store.kind === 'embedded' ? diskSpace(config.store.data) : undefined),
    connections: () => Array.from(directory, (describe) => describe()),
  };
  const about = { version: VERSION, store: config.store.kind, startedMs, node };
  countProcess(meter, startedMs);
  try {
    return await startServing({
      ...security,
      components,
      telemetry,
      bodies,
      metrics: createHttpMetrics(meter, bodies),
      about,
      vhost: config.vhost,
      insecure,
      crossOrigin: createCrossOrigin(corsOrigins),
      collectBuffers: startGarbageCollection(() => process.memoryUsage.rss()),
      host,
      port,
    });
  } catch (cause) {
    await store.close();
    throw new StartupError(listenError(cause, config), { cause });
  }
}

interface ServerParts extends StoreDependencies {
  readonly meter: PrometheusMeter;
}

function assemble(
  { lingerMs, push, amqpDialect: dialect }: ServerConfig,
  store: OpenedStore,
  { clock, random, meter, telemetry }: ServerParts,
): Components {
  const metrics = createLogMetrics(meter, telemetry);
  const defer = lingerMs === 0 ? setImmediate : (run: () => void) => clock.alarm(lingerMs, run);
  const pushCaller = createPushCaller(push, { clock });
  const { lanes } = store;
  return createComponents({ store, clock, random, metrics, pushCaller, dialect, defer, lanes });
}

function countProcess(meter: Meter, startedMs: number): void {
  registerProcessMetrics(meter, { process, version: VERSION, startedMs });
  const checkLoop = createLoopCheck(meter, () => performance.now());
  setInterval(checkLoop, LOOP_CHECK_MS).unref();
}

type Security = Pick<ServeOptions, 'access' | 'tls' | 'rateLimiter'>;

async function openSecurity(
  config: ServerConfig,
  { clock, telemetry, audit }: StoreDependencies & { readonly audit: AuditLog },
): Promise<Security> {
  const { tls, rateLimit } = config;
  const authenticator = await openAuthenticator(config, { clock, telemetry });
  return {
    access: authenticator && { authenticator, audit },
    tls: tls && readTls(tls),
    rateLimiter: rateLimit ? createRateLimiter(rateLimit, clock) : undefined,
  };
}

function readTls(paths: NonNullable<ServerConfig['tls']>): Security['tls'] {
  try {
    const tls = { cert: readFileSync(paths.cert), key: readFileSync(paths.key) };
    createSecureContext(tls);
    return tls;
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : cause;
    throw new StartupError(
      `--tls-cert and --tls-key must be a matching pair of PEM files: ${reason}`,
      { cause },
    );
  }
}

function listenError(cause: unknown, { host, port }: ServerConfig, flag = '--port'): string {
  const code = cause instanceof Error && 'code' in cause ? cause.code : undefined;
  if (code === 'EADDRINUSE')
    return `port ${port} of ${host} is in use: choose another with ${flag}`;
  if (code === 'EACCES')
    return `permission denied for port ${port}; choose one above 1023 with ${flag}`;
  return `cannot listen on ${host}:${port}: ${cause instanceof Error ? cause.message : cause}`;
}

function urlOf({ tls }: ServerConfig, { family, address, port }: RunningServer['address']): string {
  return `${tls ? 'https' : 'http'}://${family === 'IPv6' ? `[${address}]` : address}:${port}`;
}

function greeting(
  config: ServerConfig,
  address: RunningServer['address'],
  gateways: Gateways | undefined,
): string {
  const broker = (gateways?.listeners ?? [])
    .map(
      ({ title, schemes: [plain, secure], listener }) =>
        `  ${title.padEnd(17)}${urlOf(config, listener.address).replace(/^\w+/, config.tls ? secure : plain)}\n`,
    )
    .join('');
  const url = urlOf(config, address);
  const stream = `${url}/v1/streams/hello`;
  const bearer = config.access ? ' --oauth2-bearer "$VARVE_TOKEN"' : '';
  const curl = `curl${config.users ? ' -u NAME' : bearer}`;
  const caution = config.tls ? '' : ' (sent unencrypted: use TLS beyond this machine)';
  const tokens = config.access
    ? `  tokens from      ${config.access.policy.issuer}${caution}\n`
    : '';
  const users = config.users ? `  passwords from   ${resolve(config.users.path)}${caution}\n` : '';
  const warning =
    config.insecure && !config.access && !config.users
      ? '\n  --insecure: anyone who reaches this address may read, write and delete.\n'
      : '';
  return `
  Varve listens on ${url}
  data in          ${placeOf(config)}
  API reference    ${url}/v1/docs
${broker}${tokens}${users}${warning}
  Try, in another terminal:
    ${curl} '${stream}/messages?create=true' -d 'a first message'
    ${curl} '${stream}/messages'
    ${curl} -N '${stream}/messages?as=sse'

`;
}

function placeOf({ store }: ServerConfig): string {
  return store.kind === 'aws' ? describeAwsStore(store) : resolve(store.data);
}

function endOnSignal(end: () => Promise<void>): void {
  let isEnding = false;
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.on(signal, () => {
      if (isEnding) return;
      isEnding = true;
      void end().then(() => process.exit(0), fail);
    });
  }
}

/** A startup error that the user can fix. */
class StartupError extends Error {
  override readonly name = 'StartupError';
}

function fail(error: unknown): never {
  const isKnown = [StartupError, AccessConfigError, FolderError, StoreError].some(
    (kind) => error instanceof kind,
  );
  const text =
    error instanceof Error ? (isKnown ? error.message : (error.stack ?? error.message)) : error;
  exitWith(EXIT.failed, String(text));
}

function exitWith(code: number, message: string): never {
  process.stderr.write(printableLines(`varve: ${message}\n`));
  process.exit(code);
}

// Node has `import.meta.main` only since 24.2.
if (import.meta.main ?? process.argv[1] === import.meta.filename)
  await runServer(parseServerFlags(process.argv.slice(2)));
