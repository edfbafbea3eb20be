/** The order within a push call, and handlers that outlive theirs. */
import process from 'node:process';
import { expect, onTestFinished, test, vi } from 'vitest';
import * as z from 'zod';
import { connect } from '../../lib/client/connect.ts';
import { encodePayload, webhookHeaders } from '../../lib/protocols/http/push/payloads.ts';
import { pushEvent } from '../../lib/testing/testing.ts';
import { timerOf } from '../support/client/client-timers.ts';
import { createManualClock } from '../support/manual-clock.ts';
import { callOf, SECRET } from '../support/push/calls.ts';

const LAMBDA = { AWS_LAMBDA_RUNTIME_API: '127.0.0.1:1' };
const TIMEOUT_MS = 10_000;
const STREAM = { ordering: 'stream' };
const KEY = { ordering: 'key' };
const SINGLE = { singleActive: true };

function setUp(variables = {}, options = {}) {
  const clock = createManualClock(0);
  const onWarning = vi.fn();
  const exit = vi.spyOn(process, 'exit').mockImplementation(() => {
    throw new Error('exit');
  });
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  onTestFinished(async () => {
    await clock.run(1_000_000);
    exit.mockRestore();
    vi.unstubAllEnvs();
  });
  const varve = connect({ url: 'http://127.0.0.1:1', onWarning, timer: timerOf(clock) });
  const sleep = (ms, signal = new AbortController().signal) => clock.wait(ms, signal);
  /** How the call has ended just before the target's timeout, if it has. */
  async function invoke(handler, payloads, source = {}) {
    const messages = payloads.map((json, at) => ({ json, key: `${at}` }));
    const event = pushEvent(messages, { ...source, timeoutMs: TIMEOUT_MS });
    const outcome = handler(event, { getRemainingTimeInMillis: () => 900_000 }).then(
      (result) => result.batchItemFailures.map((one) => one.errorType ?? 'unstarted').join(' '),
      (error) => error.message,
    );
    await clock.run(TIMEOUT_MS - 1);
    return await Promise.race([outcome, 'no response']);
  }
  const slow = (message) => sleep(message.json());
  return { orders: varve.stream('orders', options), clock, onWarning, sleep, slow, invoke };
}

test.for([
  [STREAM, 3, '+0 -0 +1', 'Error unstarted'],
  [SINGLE, undefined, '+0 -0 +1', 'Error unstarted'],
  [SINGLE, 3, '+0 +1 +2 -0 -2', 'Error'],
  [{ ...SINGLE, ...KEY }, 1, '+0 -0 +1 +2 -2', 'Error'],
])('LR17: a call of %j at concurrency %s runs %s', async ([source, concurrency, run, listed]) => {
  const { orders, invoke, sleep } = setUp();
  const steps = [];
  const handle = async ({ offset }) => {
    steps.push(`+${offset}`);
    await sleep(1);
    if (offset === 1) throw new Error('no');
    steps.push(`-${offset}`);
  };

  expect(await invoke(orders.handler(handle, { concurrency }), [0, 0, 0], source)).toBe(listed);
  expect(steps.join(' ')).toBe(run);
});

test('LR17: only a response under stream order has keepsOrder', async () => {
  const handler = setUp().orders.handler(() => {});
  const results = [STREAM, KEY, SINGLE].map((source) => handler(pushEvent({ json: 0 }, source)));

  expect((await Promise.all(results)).map((one) => one.keepsOrder)).toEqual([
    true,
    undefined,
    undefined,
  ]);
});

test('PU61: only a response under key order has keepsKeyOrder', async () => {
  const handler = setUp().orders.handler(() => {});
  const results = [STREAM, KEY, SINGLE].map((source) => handler(pushEvent({ json: 0 }, source)));

  expect((await Promise.all(results)).map((one) => one.keepsKeyOrder)).toEqual([
    undefined,
    true,
    undefined,
  ]);
});

test.each([
  [[0, 'text', 0], 'InvalidPayload unstarted'],
  [[5_000, 0, 0], 'unstarted unstarted'],
])('LR17: the schema and the time budget leave no gap in %j', async (payloads, listed) => {
  const { orders, invoke, slow } = setUp({}, { schema: z.number() });

  expect(await invoke(orders.handler(slow, { concurrency: 3 }), payloads, STREAM)).toBe(listed);
});

test('LR17: no handler starts after its call timed out in the validator', async () => {
  const schema = z.number().refine((ms) => sleep(ms).then(() => true));
  const { orders, invoke, sleep, clock } = setUp({}, { schema });
  const handle = vi.fn();

  expect(await invoke(orders.handler(handle), [20_000], STREAM)).toBe('TimeoutError');
  await clock.run(60_000);
  expect(handle).not.toHaveBeenCalled();
});

test.for([
  [KEY, 1, LAMBDA, 'exit'],
  [STREAM, 2, { AWS_EXECUTION_ENV: 'AWS_Lambda_nodejs24.x' }, 'exit'],
  [SINGLE, 1, LAMBDA, 'exit'],
  [SINGLE, 2, LAMBDA, 'TimeoutError'],
  [KEY, 1, { ...LAMBDA, AWS_LAMBDA_MAX_CONCURRENCY: '64' }, 'TimeoutError'],
  [KEY, 1, { AWS_LAMBDA_FUNCTION_NAME: 'f', AWS_EXECUTION_ENV: 'AWS_ECS_EC2' }, 'TimeoutError'],
])(
  'LR18: ignoring the signal under %j at concurrency %i with %j ends in %s',
  async ([source, concurrency, variables, outcome]) => {
    const { orders, invoke, slow, onWarning } = setUp(variables);

    expect(await invoke(orders.handler(slow, { concurrency }), [0, 60_000], source)).toBe(outcome);
    expect(/ending this Lambda.*offset 1/.test(onWarning.mock.calls.join())).toBe(
      outcome === 'exit',
    );
  },
);

test.each([STREAM, KEY, {}])(
  'LR18: a handler that cleans up at its signal keeps the partial response under %j',
  async (source) => {
    const { orders, invoke, sleep } = setUp(LAMBDA);
    const handler = orders.handler(async (message, { signal }) => {
      await sleep(message.json(), signal);
      await sleep(400);
    });

    for (const _ of [1, 2])
      expect(await invoke(handler, [0, 60_000, 0], source)).toBe('TimeoutError unstarted');
  },
);

test.each([
  [60_000, 'exit'],
  [25_000, 'TimeoutError'],
])(
  'LR18: after unordered work of %i ms was abandoned, a further timeout ends in %s',
  async (ms, outcome) => {
    const { orders, invoke, slow } = setUp(LAMBDA);

    expect(await invoke(orders.handler(slow), [ms])).toBe('TimeoutError');
    expect(await invoke(orders.handler(slow), [1])).toBe('');
    expect(await invoke(orders.handler(slow), [60_000])).toBe(outcome);
  },
);

test('LR18: a webhook never ends the process', async () => {
  const { orders, clock, sleep } = setUp(LAMBDA);
  const call = { ...callOf({ format: 'batch', secrets: [SECRET] }, [{ body: '1' }]), ...STREAM };
  const { body } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
  const headers = webhookHeaders(call, body, Date.now());
  const hang = () => Promise.all([sleep(500_000), clock.run(400_000)]);

  const response = await orders.webhook(hang, { secret: SECRET })(
    new Request('http://127.0.0.1/', { method: 'POST', body, headers }),
  );

  expect(await response.json()).toMatchObject({
    batchItemFailures: [{ errorType: 'TimeoutError' }],
    keepsOrder: true,
  });
});

/** Sends one message in this format, and returns the response's body. */
async function post(webhook, format, fields = {}) {
  const call = { ...callOf({ format }, [{ body: '1' }]), ...fields };
  const { body, headers } = encodePayload(call, { region: 'eu-west-1', nowMs: 0 });
  const signed = { ...headers, ...webhookHeaders(call, body, Date.now()) };
  const request = new Request('http://127.0.0.1/', { method: 'POST', body, headers: signed });
  return await (await webhook(request)).json();
}

test.for(['billing', undefined])('LR21: the context of a call has the group %s', async (group) => {
  const { orders } = setUp();
  const groups = [];
  const handle = (_message, context) => groups.push(context.group);

  await orders.handler(handle)(pushEvent({ json: 0 }, group ? { group } : { queue: 'jobs' }));
  for (const format of ['raw', 'batch', 'sqs'])
    await post(orders.webhook(handle, { secret: SECRET }), format, { group });

  expect(groups).toEqual([group, group, group, group]);
});

test.for([
  [{ isSingleActive: true, group: undefined }, 3, 1],
  [{ isSingleActive: true, group: undefined }, 2, 0],
  [{ isSingleActive: true }, 3, 0],
  [{ group: undefined }, 3, 0],
] as const)(
  'Q15: after a call of %j fails at attempt %i, a target warns %i times that later messages wait',
  async ([source, attempt, count]) => {
    const { orders, onWarning } = setUp();
    const failing = () => Promise.reject(new TypeError('no'));
    const webhook = orders.webhook(failing, { secret: SECRET, onFailure() {} });
    const again = new Map([[40, { attempt, delays: 0 }]]);

    for (const format of ['batch', 'sqs']) await post(webhook, format, { ...source, again });

    const warning = [
      expect.stringMatching(/later messages wait behind offset 40, .*TypeError: no/),
    ];
    expect(onWarning.mock.calls).toEqual(count === 0 ? [] : [warning]);
  },
);
