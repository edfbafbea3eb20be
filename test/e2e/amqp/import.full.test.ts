/** Imports what Debian's RabbitMQ exports for generated definitions, and compares the settings in force. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parseDuration } from '../../../lib/core/values/duration.ts';
import { runningApi, startBroker } from '../../amqp/broker.ts';
import { startRabbitmq } from '../../bench/contenders/rabbitmq-process.ts';
import { IS_FULL } from '../../support/full-run.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const SEEDS = Array.from({ length: IS_FULL ? 100 : 8 }, (_, at) => at + 1);
const CONTROL = '/usr/lib/rabbitmq/bin/rabbitmqctl';
const NAMES = ['orders', 'orders.dead', 'tmp.a', 'tmp.b', 'log', 'log.tmp', 'pay', 'mail'];
const PATTERNS = ['.*', '.*', '^orders', 'tmp', '^(log|pay)$', '^(?!tmp)', '^(?!log).*a'];
/** Varve cannot match this one. */
const LOOKBEHIND = '(?<!\\.)tmp';
const VALUES = {
  'max-length': [10, 20],
  'max-length-bytes': [1_000, 2_000],
  'message-ttl': [60_000, 120_000],
  expires: [600_000, 1_200_000],
  overflow: ['drop-head', 'reject-publish'],
  'dead-letter-exchange': ['dead', 'other'],
  'delivery-limit': [3, 6],
  'max-age': ['1D', '7D'],
  'alternate-exchange': ['spare', 'other'],
  'ha-mode': ['all'],
  'queue-mode': ['lazy'],
};
const OPERATOR_KEYS = ['max-length', 'max-length-bytes', 'message-ttl', 'expires'];
const QUEUE_KEYS = [...OPERATOR_KEYS, 'overflow', 'dead-letter-exchange'];
const KEYS_OF = {
  classic: QUEUE_KEYS,
  quorum: [...QUEUE_KEYS, 'delivery-limit'],
  stream: ['max-length-bytes', 'max-age'],
};

const folder = temporaryFolder();
let rabbit: Awaited<ReturnType<typeof startRabbitmq>>;
let exported: Record<string, object[]>;
let reported: object[];

async function manage(method, path, body) {
  const response = await fetch(`${rabbit.managementUrl}/api/${path}`, {
    method,
    headers: { authorization: `Basic ${btoa('guest:guest')}`, 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  const text = await response.text();
  expect(response.ok, `${method} ${path}: ${text}`).toBe(true);
  return text && JSON.parse(text);
}

function generate(seed) {
  const random = seededRandom(seed * 7_919);
  const pick = (values) => values[Math.floor(random() * values.length)];
  const some = (keys, count, prefix = '') =>
    Object.fromEntries(
      Array.from({ length: count }, () => pick(keys)).map((key) => [
        prefix + key,
        pick(VALUES[key]),
      ]),
    );
  const policy = (keys, targets) => ({
    pattern: random() < 0.03 ? LOOKBEHIND : pick(PATTERNS),
    'apply-to': pick(targets),
    priority: pick([-500, -1, 0, 1, 2, 3, 127, 128, 1_000]),
    definition: some(keys, pick([1, 1, 2])),
  });
  const queues = NAMES.map((name) => {
    const type = pick(['classic', 'classic', 'quorum', 'stream']);
    const flags = type === 'classic' && { durable: random() < 0.5, auto_delete: random() < 0.3 };
    const ignored = random() < 0.2 && { 'message-ttl': 5 };
    const args = {
      'x-queue-type': type,
      ...some(KEYS_OF[type], pick([0, 1, 2]), 'x-'),
      ...ignored,
    };
    return { name, durable: true, auto_delete: false, ...flags, arguments: args };
  });
  return {
    queues,
    exchanges: NAMES.slice(0, 3).map((name) => ({ name, type: 'topic', durable: true })),
    policies: [1, 2, 3, 4, 5].map(() => policy(Object.keys(VALUES), ['all', 'queues', 'queues'])),
    'operator-policies': [policy(OPERATOR_KEYS, ['queues'])],
  };
}

const msOf = (value) => (typeof value === 'string' ? (parseDuration(value).ms ?? value) : value);

/** RabbitMQ reports what the policies give a resource. An argument competes with that as its documentation says. */
function combined({ 'x-queue-type': type, ...args }, key, definition) {
  const values = [args[`x-${key}`], definition[key]].filter((one) => one !== undefined).map(msOf);
  if (values.length === 0) return key === 'overflow' ? 'drop-head' : null;
  if (type === 'stream' || (type === 'quorum' && key === 'overflow')) return values.at(-1);
  return typeof values[0] === 'number' ? Math.min(...values) : values[0];
}

/** The management API reports effective policies only with its statistics, seconds later. */
async function report() {
  const file = join(folder.path, 'report.json');
  const script = `
    Of = fun(R, {resource, V, Kind, Name}) ->
      Definition = case rabbit_policy:effective_definition(R) of undefined -> []; D -> D end,
      #{vhost => V, kind => Kind, name => Name, definition => maps:from_list(Definition),
        policy => rabbit_policy:name(R), operator => rabbit_policy:name_op(R)}
    end,
    file:write_file("${file}", rabbit_json:encode(
      [Of(Q, amqqueue:get_name(Q)) || Q <- rabbit_amqqueue:list()] ++
      [Of(X, element(2, X)) || X <- rabbit_exchange:list()])).`;
  const [command, ...flags] = rabbit.env;
  await promisify(execFile)(command, [...flags, CONTROL, 'eval', script]);
  return JSON.parse(readFileSync(file, 'utf8'));
}

beforeAll(async () => {
  rabbit = await startRabbitmq({ folder: folder.path, under: [], hasManagement: true });
  for (const seed of SEEDS) {
    await manage('PUT', `vhosts/v${seed}`, {});
    for (const [section, entries] of Object.entries(generate(seed)))
      for (const [at, { name = `p${at}`, ...body }] of entries.entries())
        await manage('PUT', `${section}/v${seed}/${name}`, body);
  }
  [exported, reported] = await Promise.all([manage('GET', 'definitions'), report()]);
}, 600_000);
afterAll(async () => {
  await rabbit?.end();
  folder[Symbol.dispose]();
});

test.each(SEEDS)('POL13: seed %i has the settings of RabbitMQ, or lists why not', async (seed) => {
  const vhost = `v${seed}`;
  const generated = generate(seed);
  const api = runningApi();
  const imported = await api.call(`POST /v1/definitions?vhost=${vhost}`, { body: exported });
  expect(imported.status, imported.text).toBe(200);
  const listed = new Set(imported.json().unsupported.map(({ path }) => path));
  const isListed = (section, name) =>
    listed.has(
      `${section}[${exported[section].findIndex((one) => one.vhost === vhost && one.name === name)}]`,
    );
  const compared = reported.filter(
    (one) =>
      one.vhost === vhost &&
      NAMES.includes(one.name) &&
      !isListed(`${one.kind}s`, one.name) &&
      !isListed('policies', one.policy) &&
      !isListed('parameters', one.operator),
  );
  if (!JSON.stringify(generated).includes('(?<!')) expect(compared).not.toEqual([]);

  for (const { kind, name, definition } of compared) {
    const args = kind === 'queue' ? generated.queues[NAMES.indexOf(name)].arguments : {};
    const [section, keys] = {
      exchange: ['exchanges', ['alternate-exchange']],
      stream: ['streams', [...KEYS_OF.stream, 'max-length']],
    }[args['x-queue-type'] ?? kind] ?? ['queues', KEYS_OF.quorum];
    const actual = (await api.call(`GET /v1/${section}/${name}`)).json().effective_settings;
    const settings = (read) => Object.fromEntries(keys.map((key) => [key, read(key)]));
    expect(
      settings((key) => msOf(actual[key.replaceAll('-', '_')].value)),
      `${kind} ${name}`,
    ).toEqual(settings((key) => combined(args, key, definition)));
  }

  const ch = await (await startBroker(api)).open();
  for (const { name, durable, auto_delete: autoDelete, arguments: args } of generated.queues)
    await ch.assertQueue(name, { durable, autoDelete, arguments: args });
});
