/** The client against the Lambda app on an in-memory table and bucket, in virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { computingMs } from '../../lib/cli/cost/function-cpu.ts';
import { AWS_PRICES } from '../../lib/cli/cost/prices.ts';
import { meanMs, STORE_LATENCY } from '../../lib/cli/cost/store-latency.ts';
import { SECONDS_PER_MONTH } from '../../lib/cli/cost/volume.ts';
import { connect } from '../../lib/client/connect.ts';
import { Nack } from '../../lib/client/work/nack.ts';
import { createLambdaApp } from '../../lib/protocols/http/lambda/lambda-app.ts';
import { createComponents } from '../../lib/services/create-components.ts';
import { createLocalWaker } from '../../lib/system/local-waker.ts';
import { createApi } from '../support/api.ts';
import { openMemoryAws } from '../support/aws/memory-aws.ts';
import { fetchOf } from '../support/client/client-api.ts';

const STEP_MS = 50;
const STREAM = { stream: 's', name: 'g' };
const SUPER = { superStream: 'p', name: 'g' };

function functionFetch(api, store, usage) {
  const { clock } = store;
  const { random, metrics } = api.components;
  const components = createComponents({
    store: { ...store, waker: createLocalWaker() },
    clock,
    random,
    metrics,
    defer: queueMicrotask,
    lanes: 'stream',
  });
  const app = createLambdaApp(
    { ...api.http, components, insecure: true },
    { waitMsMax: 5_000, followMsMax: 55_000 },
  );
  return async (url, { method, headers = {}, body }) => {
    const { pathname, search } = new URL(url);
    const startMs = clock.elapsedMs();
    const result = await app.buffer(
      {
        rawPath: pathname,
        rawQueryString: search.slice(1),
        headers,
        requestContext: { http: { method } },
        body: body && Buffer.from(body).toString('base64'),
        isBase64Encoded: true,
      },
      { awsRequestId: 'r', getRemainingTimeInMillis: () => 60_000 },
    );
    usage.waitedMs += clock.elapsedMs() - startMs;
    const bytes = Buffer.from(result.body, result.isBase64Encoded ? 'base64' : 'utf8');
    return new Response(bytes.length > 0 ? bytes : null, {
      status: result.statusCode,
      headers: result.headers,
    });
  };
}

async function deploy({ polling, settings, isServer = false, partitions = 16, onWarning } = {}) {
  const api = createApi();
  const store = openMemoryAws();
  const { clock } = isServer ? api : store;
  const usage = { requests: 0, waitedMs: 0 };
  const send = isServer ? fetchOf(api) : functionFetch(api, store, usage);
  const url = 'http://127.0.0.1:4600';
  const fetch = (...request) => {
    usage.requests++;
    return send(...request);
  };
  const client = connect({
    url,
    fetch,
    polling,
    onWarning,
    timer: { after: (ms, run) => clock.alarm(ms, run) },
    random: () => 0.5,
  });
  const call = async (method, path, body) =>
    (
      await send(`${url}/v1/${path}`, { method, body: body && Buffer.from(JSON.stringify(body)) })
    ).json();
  await call('PUT', 'streams/s');
  await call('PUT', 'super-streams/p', { partitions });
  for (const group of [STREAM, SUPER]) await client.group(group).declare(settings);
  const abort = new AbortController();
  onTestFinished(async () => {
    abort.abort();
    await api.close();
  });
  const run = async (ms) => {
    for (let passed = 0; passed < ms; passed += STEP_MS) await clock.advance(STEP_MS);
  };
  const publish = async () => {
    await call('POST', 'streams/s/messages', 'a');
    await client.superStream('p').publish([{ text: 'a', key: 'k' }]);
  };
  /** Usage during `ms`, once the back-off has reached its maximum. */
  const measure = async (ms) => {
    await run(20_000);
    Object.assign(usage, { requests: 0, waitedMs: 0 });
    const before = store.table.costs.length;
    await run(ms);
    return { ...usage, calls: store.table.costs.slice(before), ms };
  };
  return { client, call, run, publish, measure, abort, signal: abort.signal, seen: [] };
}

const LOOPS = {
  work: ({ client, signal, seen }) =>
    client.group(STREAM).work(({ offset }) => seen.push(offset), { signal }),
  'work on a super stream': ({ client, signal, seen }) =>
    client.group(SUPER).work(({ offset }) => seen.push(offset), { signal }),
  async consume({ client, signal, seen }) {
    for await (const page of client.consume({ ...STREAM, signal })) {
      for (const { offset } of page.messages) seen.push(offset);
    }
  },
  async follow({ client, signal, seen }) {
    for await (const { offset } of client.follow({ stream: 's', signal })) seen.push(offset);
  },
};

/** For a function of 1 GiB that makes its table calls one after another. Beyond two a request, their latencies cover their CPU time. */
function monthlyUsd({ requests, waitedMs, calls, ms }) {
  const usdPerMs = AWS_PRICES.lambdaGibSecond / 1_000;
  const requestUsd = AWS_PRICES.lambdaRequest + computingMs(2, 1_024) * usdPerMs;
  let usd = requests * requestUsd + waitedMs * usdPerMs;
  for (const { readUnits, writeUnits } of calls) {
    const latency = writeUnits > 0 ? STORE_LATENCY.dynamodbWrite : STORE_LATENCY.dynamodbRead;
    usd +=
      readUnits * AWS_PRICES.readUnit +
      writeUnits * AWS_PRICES.writeUnit +
      meanMs(latency) * usdPerMs;
  }
  return (usd * SECONDS_PER_MONTH * 1_000) / ms;
}

test.for([
  ['work', 1, {}],
  ['consume', 1, {}],
  ['follow', 1, {}],
  ['work on a super stream', 1, { partitions: 1 }],
  ['work on a super stream', 1, { partitions: 4 }],
  ['work on a super stream', 1, { partitions: 16 }],
  ['work on a super stream', 1, { partitions: 16, settings: { mode: 'single_active' } }],
  ['work on a super stream', 3.5, { partitions: 64 }],
  ['work on a super stream', 4, { partitions: 16, polling: { maxIntervalMs: 5_000 } }],
])(
  'LR8: idle %s costs at most %d dollars a month with %j',
  async ([loop, usdMax, options], { annotate }) => {
    const deployment = await deploy(options);
    void LOOPS[loop](deployment);
    await deployment.publish();
    await deployment.run(60_000);
    const usage = await deployment.measure(380_000);
    await annotate(
      `$${monthlyUsd(usage).toFixed(2)} a month: ${usage.requests} requests and ${usage.calls.length} table calls in ${usage.ms} ms`,
    );

    expect(deployment.seen).toEqual([0]);
    expect(usage.requests).toBeGreaterThan(0);
    expect(monthlyUsd(usage)).toBeLessThanOrEqual(usdMax);
  },
);

test.for(Object.keys(LOOPS))(
  '%s polls at the maximum interval, speeds up after a message and stops while asleep',
  async (loop) => {
    const deployment = await deploy({ polling: { maxIntervalMs: 2_000 } });
    const { run, publish, seen } = deployment;
    const running = LOOPS[loop](deployment);
    expect(await deployment.measure(19_000)).toMatchObject({ requests: 10, waitedMs: 0 });

    await publish();
    for (let ms = 0; ms < 2_000 && seen.length === 0; ms += STEP_MS) await run(STEP_MS);
    expect(seen).toEqual([0]);
    await publish();
    await run(400);
    expect(seen).toEqual([0, 1]);

    deployment.abort.abort();
    await running;
  },
);

test.for(
  Object.keys(LOOPS).flatMap((loop) => [
    [loop, { isServer: true }],
    [loop, { polling: { mode: 'long' } }],
  ]),
)('%s waits in the service with %j', async ([loop, options]) => {
  const deployment = await deploy(options);
  void LOOPS[loop](deployment);
  await deployment.run(9_000);
  await deployment.publish();

  // The client's clock stands still, so a sleeping loop would never see the message.
  await expect.poll(() => deployment.seen, { interval: 1, timeout: 10_000 }).toEqual([0]);
});

test('mode short polls a server too', async () => {
  const deployment = await deploy({ isServer: true, polling: { mode: 'short' } });
  void LOOPS.follow(deployment);

  expect(await deployment.measure(19_000)).toMatchObject({ requests: 4 });
});

test('an explicit wait is spent in the function', async () => {
  const { client, run, publish } = await deploy();
  const receiving = client.group(STREAM).receive({ waitSeconds: 4 });
  await run(3_000);
  await publish();

  expect((await receiving).messages).toHaveLength(1);
});

test.for([
  ['streams/s', STREAM],
  ['super-streams/p', SUPER],
])(
  'S16: sleeping members of %s stay registered when the lease is below the interval',
  async ([path, group]) => {
    const { client, call, run, signal } = await deploy({
      partitions: 2,
      settings: { mode: 'single_active', lease: '2s' },
    });
    for (const member of ['a', 'b']) {
      void client.group(group).work(() => {}, { member, signal });
      await run(300);
    }
    for (let ms = 0; ms < 15_000; ms += 100) {
      await run(100);
      const { members } = await call('GET', `${path}/groups/g`);
      expect(members.map(({ member }) => member)).toEqual(['a', 'b']);
    }
  },
);

test('LR8: a short poll of a super stream leaves its member present for 11/12 of the lease', async () => {
  const { client, run } = await deploy();
  const group = client.group(SUPER);
  await group.receive({ member: 'a' });
  await run(2_600);
  await group.receive({ member: 'a' });
  await run(27_450);

  expect(await group.members()).toMatchObject([{ member: 'a' }]);
});

test.for([
  ['a nack', (claim) => claim.nack(claim.messages, { delay: 1 })],
  ['an expired lease', (_claim, _group, run) => run(36_000)],
  ['a seek', (claim, group) => claim.ack().then(() => group.seek('first'))],
  [
    'a redrive',
    (claim, group) => claim.nack(claim.messages, { terminal: true }).then(() => group.redrive()),
  ],
])('SS6: a poll finds a message that %s made available without a publish', async ([, release]) => {
  const { client, run, publish } = await deploy();
  const group = client.group(SUPER);
  await publish();
  const claim = await group.receive({ requestId: '1' });
  expect(await group.receive({ requestId: '2' })).toBeUndefined();
  await release(claim, group, run);
  await run(STEP_MS);

  expect((await group.receive({ requestId: '3' }))?.messages).toMatchObject([{ offset: 0 }]);
});

test.for([
  { maxIntervalMs: 0 },
  { maxIntervalMs: 2 ** 31 },
  { maxIntervalMs: '5s' },
  { mode: 'fast' },
])('polling: %o is rejected by name', (polling) => {
  expect(() => connect({ url: 'http://127.0.0.1', polling })).toThrow(
    `polling.${Object.keys(polling)} must be`,
  );
});

test('K3: a worker at the limit of a key takes its next message without a sleep', async () => {
  const { client, run, signal } = await deploy({
    settings: { maxInFlightPerKey: 1 },
    partitions: 1,
  });
  await client.stream('s').publish(['a', 'b'].map((text) => ({ text, key: 'k' })));
  const started = [];
  const handle = () => new Promise((finish) => started.push(finish));
  void client.group(STREAM).work(handle, { concurrency: 2, signal });
  await run(20_000);
  expect(started).toHaveLength(1);

  started[0]();
  await run(200);

  expect(started).toHaveLength(2);
  started[1]();
});

test('K12: a worker that polls keeps the rate of a key, and does not stop between its messages', async () => {
  const settings = { ratePerKey: { messages: 1, per: 2_999.5 } };
  const { client, run, signal } = await deploy({ settings, partitions: 1 });
  await client.stream('s').publish(Array(5).fill({ text: 'm', key: 'k' }));
  const seen = [];
  const options = { signal, stopWhenIdle: true };
  const working = client.group(STREAM).work(({ offset }) => seen.push(offset), options);

  await run(11_800);
  expect(seen).toHaveLength(4);
  await run(700);
  expect(seen).toHaveLength(5);
  await run(1_000);
  await working;
});

test('K11: a Nack pauses its key, and a doubtful pause is reported once', async () => {
  const onWarning = vi.fn();
  const settings = { ratePerKey: { messages: 100 } };
  const { client, run, signal } = await deploy({ settings, partitions: 1, onWarning });
  await client.stream('s').publish([...'aab'].map((key) => ({ text: 'm', key })));
  const seen = [];
  function handle({ key }) {
    seen.push(key);
    throw new Nack('busy', { delay: 3_600, pauseKey: true });
  }
  void client.group(STREAM).work(handle, { signal, onFailure() {} });
  await run(3_000);

  expect(seen).toEqual(['a', 'b']);
  expect(onWarning.mock.calls.join('\n')).toMatch(/^the delay of a pause is in milliseconds.*$/);
});
