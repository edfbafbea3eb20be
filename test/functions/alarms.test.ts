/** Applies the filters and thresholds of infra/alarms.yml to the lines that the bundles write. */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { parse } from 'yaml';
import { DEFAULT_SETTINGS } from '../../lib/deploy/stage-settings.ts';
import { createMemoryObjects } from '../simulation/memory-objects.ts';
import { createMemoryTable } from '../simulation/memory-table.ts';
import { builtFunctions } from '../support/lambda/built-functions.ts';

const infra = (file) => parse(readFileSync(`infra/${file}.yml`, 'utf8'), { logLevel: 'error' });
const ofType = (type, { Resources } = infra('alarms')) =>
  Object.values(Resources).flatMap(({ Type, Properties }) =>
    Type.endsWith(type) ? Properties : [],
  );
const functionOf = (logGroup) => logGroup.replace(/LogGroup$/, '').toLowerCase();
const FILTERS = ofType('MetricFilter');
const ALARMS = ofType('Alarm').filter(({ Namespace }) => Namespace.startsWith('Varve'));

/** The part of CloudWatch's syntax that the filters use. Anything else throws. */
function matches(pattern, line) {
  const holds = (term) => {
    const [, field, operator, text, bound] = /^\$\.(\w+) (?:(!?=) "(\w+)"|> (\d+))$/.exec(term);
    if (operator === '!=') return line[field] !== text;
    return text ? line[field] === text : line[field] > Number(bound);
  };
  return /^\{ (.*) \}$/
    .exec(pattern)[1]
    .split(' || ')
    .some((alternative) => alternative.split(' && ').every(holds));
}

function valuesOf(metric, lines) {
  return FILTERS.flatMap(
    ({ LogGroupName, FilterPattern, MetricTransformations: [{ MetricName, MetricValue }] }) =>
      lines
        .filter(
          (line) =>
            MetricName === metric &&
            functionOf(LogGroupName) === line.function &&
            matches(FilterPattern, line),
        )
        .map((line) => ({ line, value: Number(MetricValue) || line[MetricValue.slice(2)] })),
  );
}

/** For each alarm whose threshold is reached, the last line that reaches it. */
function breaches(lines) {
  return Object.fromEntries(
    ALARMS.flatMap(({ AlarmName, MetricName, Threshold }) => {
      const limit = Number(Threshold) || DEFAULT_SETTINGS[/(\w+)\}/.exec(Threshold)[1]];
      return valuesOf(MetricName, lines)
        .filter(({ value }) => value >= limit)
        .map(({ line }) => [AlarmName.split('}-')[1], line]);
    }),
  );
}

async function startStage(environment = {}) {
  const built = await builtFunctions();
  const stage = { lines: [], woken: [], aheadMs: 0, table: createMemoryTable() };
  const variables = {
    VARVE_BUCKET: 'b',
    VARVE_TABLE: 't',
    AWS_REGION: 'local',
    VARVE_INSECURE: 'true',
    VARVE_PUSH_ALLOW: '127.0.0.0/8',
    ...environment,
  };
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  vi.stubGlobal('sharedAws', {
    table: stage.table,
    objects: createMemoryObjects(),
    invokeRunner: async (event) => stage.woken.push(event),
  });
  const { now } = Date;
  vi.spyOn(Date, 'now').mockImplementation(() => now() + stage.aheadMs);
  onTestFinished(() => void vi.restoreAllMocks().unstubAllEnvs().unstubAllGlobals());
  const instances = {};
  const invoke = async (name, event = {}, leftMs = 55_000) => {
    instances[name] ??= built.start(name);
    const { handler, buffered = handler } = instances[name];
    const written = vi
      .spyOn(process.stdout, 'write')
      .mockImplementation((line) => stage.lines.push({ ...JSON.parse(line), function: name }));
    return await buffered(event, {
      awsRequestId: 'r1',
      getRemainingTimeInMillis: () => leftMs,
    }).finally(() => written.mockRestore());
  };
  const request = async (line, body = {}, status = /^2/) => {
    const [method, path] = line.split(' ');
    const response = await invoke('api', {
      rawPath: encodeURI(`/v1/${path}`),
      rawQueryString: '',
      headers: { 'content-type': 'application/json' },
      requestContext: { domainName: 'localhost', http: { method } },
      body: JSON.stringify(body),
    });
    expect(`${response.statusCode} ${response.body}`).toMatch(status);
  };
  return Object.assign(stage, { invoke, request });
}

async function startFailingHook() {
  const hook = createServer((_, response) => response.writeHead(500).end());
  await once(hook.listen(0, '127.0.0.1'), 'listening');
  return hook;
}

test('MO1: a job that fails as a whole is one fault, and a throttled call is none', () => {
  const failed = [
    { function: 'assist', level: 'error', event: 'run_failed' },
    { function: 'maintain', level: 'error', event: 'assist_failed' },
  ];

  expect(valuesOf('Faults', failed)).toHaveLength(1);
  expect(breaches([{ function: 'maintain', level: 'warn', event: 'assist_refused' }])).toEqual({});
});

describe('the alarms', { timeout: 60_000 }, () => {
  test('MO1 MO2 MO4: each has a metric in an incident, and those of a handler name its group or queue', async () => {
    await using hook = await startFailingHook();
    const stage = await startStage();
    const { request, invoke, lines } = stage;
    await request('PUT streams/orders', { max_length: 1, segment_max_bytes: 1 });
    await request('PUT streams/orders/groups/billing', { backoff: { base: '1h', cap: '1h' } });
    await request('PUT queues/mail', { delivery_limit: 0 });
    for (const path of ['streams/orders', 'streams/orders', 'streams/orders', 'queues/mail'])
      await request(`POST ${path}/messages`, { id: 1 });
    await invoke('deliver');
    await invoke('maintain');
    expect(breaches(lines)).toEqual({});

    for (const path of ['streams/orders/groups/billing', 'queues/mail']) {
      await request(`PUT ${path}/push`, { url: `http://127.0.0.1:${hook.address().port}` });
      await invoke('push', stage.woken.at(-1));
    }
    stage.aheadMs = 901_000;
    await invoke('deliver');

    const billing = { stream: 'orders', group: 'billing' };
    expect(breaches(lines)).toEqual({
      dead: expect.objectContaining({ queue: 'mail', count: 1 }),
      dropped: expect.objectContaining({ queue: 'mail' }),
      'push-failing': expect.objectContaining({ ...billing, code: 'http_500', failures: 3 }),
      'push-backlog': expect.objectContaining({ ...billing, depth: 3 }),
      // The clock has jumped over the queue's check.
      'checks-overdue': expect.anything(),
    });
    expect(lines).toContainEqual(
      expect.objectContaining({ event: 'push_started', stream: 'orders', request_id: 'r1' }),
    );

    stage.aheadMs = 7_200_000;
    await invoke('deliver', {}, 5_300);
    await invoke('maintain');
    expect(breaches(lines)['retention-held']).toMatchObject({ ...billing, actual: 3 });
    vi.spyOn(stage.table, 'update').mockRejectedValue(new Error('broken'));
    await request('POST streams/orders/messages', { id: 2 }, /^5/);

    expect(Object.keys(breaches(lines))).toEqual(
      expect.arrayContaining(['push-overdue', 'faults', 'possible-effects']),
    );
    for (const { MetricName } of ALARMS)
      expect(valuesOf(MetricName, lines)[0]?.value, MetricName).toBeTypeOf('number');
  });

  test.for([
    { name: 'logged if a target has messages', hasTarget: true },
    { name: 'not logged without targets', hasTarget: false },
  ])('MO2: a report that runs out of time is $name', async ({ hasTarget }) => {
    const stage = await startStage();
    await using hook = await startFailingHook();
    await stage.request('PUT queues/mail', { backoff: { base: '1h', cap: '1h' } });
    await stage.request('POST queues/mail/messages', { id: 1 });
    if (hasTarget) {
      await stage.request('PUT queues/mail/push', {
        url: `http://127.0.0.1:${hook.address().port}`,
      });
      await stage.invoke('push', stage.woken.at(-1));
    }
    const warnings = () => stage.lines.filter(({ event }) => event === 'push_report_incomplete');
    await stage.invoke('deliver');
    expect(warnings()).toEqual([]);

    for (const method of ['get', 'query']) {
      const read = stage.table[method].bind(stage.table);
      vi.spyOn(stage.table, method).mockImplementation((...call) =>
        sleep(5).then(() => read(...call)),
      );
    }
    stage.aheadMs = 60_000;
    await stage.invoke('deliver', {}, 0);

    expect(warnings()).toHaveLength(hasTarget ? 1 : 0);
  });

  test('DL28: a kept message raises an alarm, and backlog_metrics can select its queue', async () => {
    const stage = await startStage({
      VARVE_BACKLOG_METRICS: 'varve.dead.*',
      VARVE_METRICS_NAMESPACE: 'Varve/prod',
    });
    await stage.request('PUT queues/jobs', { max_length: 1, dead_letter_queue: 'missing' });
    for (const id of [1, 2]) await stage.request('POST queues/jobs/messages', { id });
    await stage.invoke('maintain');

    expect(breaches(stage.lines).dropped).toMatchObject({ event: 'messages_kept', queue: 'jobs' });
    expect(stage.lines.filter((line) => line._aws)).toMatchObject([
      { Queue: 'varve.dead.jobs', Depth: 1 },
    ]);
  });

  test('MO3: maintain writes the depth and age of the selected resources, once each', async () => {
    const stage = await startStage({
      VARVE_BACKLOG_METRICS: 'orders, jobs-*,job*,other',
      VARVE_METRICS_NAMESPACE: 'Varve/prod',
    });
    for (const path of [
      'streams/orders',
      'streams/orders/groups/billing',
      'queues/orders2',
      'queues/others',
      'queues/jobs-é',
    ])
      await stage.request(`PUT ${path}`);
    await stage.request('POST streams/orders/messages', { id: 1 });
    stage.aheadMs = 5_000_000;
    await stage.invoke('maintain');

    const format = (...names) => ({
      Timestamp: expect.any(Number),
      CloudWatchMetrics: [
        {
          Namespace: 'Varve/prod',
          Dimensions: [names],
          Metrics: [{ Name: 'Depth' }, { Name: 'OldestSeconds' }],
        },
      ],
    });
    expect(stage.lines.filter((line) => line._aws)).toMatchObject([
      { Queue: 'jobs-%C3%A9', Depth: 0, OldestSeconds: 0, _aws: format('Queue') },
      {
        Stream: 'orders',
        Group: 'billing',
        Depth: 1,
        OldestSeconds: expect.closeTo(5_000, -2),
        _aws: format('Stream', 'Group'),
      },
    ]);
  });
});

test.each(['DeadMessages', 'DroppedMessages', 'Faults'])(
  'every function has the same filter for %s',
  (metric) => {
    const all = [...FILTERS, ...ofType('MetricFilter', infra('http-api').enabled.monitoring)];
    const own = all.filter(({ MetricTransformations: [{ MetricName }] }) => MetricName === metric);

    expect(own.map(({ LogGroupName }) => functionOf(LogGroupName)).sort()).toEqual(
      [...Object.keys(infra('functions')), 'gateway'].sort(),
    );
    const patterns = own.map(({ LogGroupName, FilterPattern }) =>
      // The caller of assist reports that failure.
      functionOf(LogGroupName) === 'assist'
        ? FilterPattern.replace(' && $.event != "run_failed"', '')
        : FilterPattern,
    );
    expect(new Set(patterns).size).toBe(1);
  },
);
