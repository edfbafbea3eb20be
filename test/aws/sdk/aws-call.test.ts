/** Retries of AWS requests: which are retried, how often, with what back-off, and the side effects reported. */
import { expect, test } from 'vitest';
import { type AwsRequest, createAwsCalls } from '../../../lib/stores/aws/sdk/aws-call.ts';
import { createAwsMetrics } from '../../../lib/stores/aws/sdk/aws-metrics.ts';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { createManualClock, settle } from '../../support/manual-clock.ts';

type Effect = AwsRequest<unknown>['effect'];

const NO_EFFECT = named('ThrottlingException');
const CONFLICT = named('TransactionConflictException');
const UNKNOWN = named('InternalServerError');
const DENIED = named('CredentialsProviderError');
const NEVER = new Promise<never>(() => undefined);

function named(name: string): Error {
  return Object.assign(new Error('made up'), { name });
}

/** `jitter` is the fraction of the maximum back-off that is waited. */
function createCalls(jitter: number) {
  const clock = createManualClock(0);
  const meter = createPrometheusMeter();
  const hex = Math.floor(jitter * 0xffffffff).toString(16);
  const random = { hex128: () => hex.padStart(8, '0').padEnd(32, '0') };
  const calls = createAwsCalls({ clock, random, metrics: createAwsMetrics(meter) });
  return { calls, clock, meter, send: calls.operation('dynamodb', 'UpdateItem') };
}

/** Fails with each error in turn, then succeeds. */
function failing(errors: readonly unknown[], effect: Effect) {
  const left = [...errors];
  const request = {
    effect,
    sent: 0,
    async send() {
      request.sent++;
      const error = left.shift();
      if (error !== undefined) throw error;
      return 'answer';
    },
  };
  return request;
}

async function outcomeOf(result: Promise<unknown>): Promise<unknown> {
  return await result.catch(({ name, message, kind, sideEffects }) =>
    name === 'StoreError' ? `${kind} ${sideEffects}: ${message}` : `${name}: ${message}`,
  );
}

interface Case {
  readonly effect: Effect;
  readonly met: string;
  readonly errors: readonly unknown[];
  /** The result, or the error's side effects and code. */
  readonly outcome: string;
  readonly sent: number;
}

function times(count: number, error: Error): Error[] {
  return Array.from({ length: count }, () => error);
}

const POSSIBLE = 'unavailable possible: UpdateItem failed: InternalServerError';
const NONE = 'unavailable none: UpdateItem failed:';

test.each<Case>([
  { effect: 'once', met: 'an unknown effect', errors: [UNKNOWN], outcome: POSSIBLE, sent: 1 },
  {
    effect: 'once',
    met: 'an error without effect',
    errors: times(3, NO_EFFECT),
    outcome: 'answer',
    sent: 4,
  },
  {
    effect: 'once',
    met: 'an error without effect, then an unknown effect',
    errors: [NO_EFFECT, UNKNOWN],
    outcome: POSSIBLE,
    sent: 2,
  },
  {
    effect: 'once',
    met: 'missing credentials',
    errors: [DENIED],
    outcome: `${NONE} CredentialsProviderError`,
    sent: 1,
  },
  {
    effect: 'repeatable',
    met: 'an unknown effect, three times',
    errors: times(3, UNKNOWN),
    outcome: 'answer',
    sent: 4,
  },
  {
    effect: 'repeatable',
    met: 'an unknown effect, then none',
    errors: [UNKNOWN, ...times(2, NO_EFFECT), DENIED],
    outcome: 'unavailable possible: UpdateItem failed: CredentialsProviderError',
    sent: 4,
  },
  {
    effect: 'repeatable',
    met: 'a persistent unknown effect',
    errors: times(4, UNKNOWN),
    outcome: POSSIBLE,
    sent: 4,
  },
  {
    effect: 'none',
    met: 'a persistent server error',
    errors: times(4, UNKNOWN),
    outcome: `${NONE} InternalServerError`,
    sent: 4,
  },
  {
    effect: 'none',
    met: 'a programming error',
    errors: [named('ValidationException')],
    outcome: 'Error: UpdateItem failed: ValidationException',
    sent: 1,
  },
])('a request with effect $effect handles $met', async ({ effect, errors, outcome, sent }) => {
  const { send } = createCalls(0);
  const request = failing(errors, effect);

  expect(await outcomeOf(send(request))).toEqual(outcome);
  expect(request.sent).toBe(sent);
});

test('a request that fails if throttled is still retried after other errors', async () => {
  const { send } = createCalls(0);
  const request = Object.assign(failing([CONFLICT, NO_EFFECT], 'once'), { failsIfThrottled: true });

  expect(await outcomeOf(send(request))).toEqual(`${NONE} ThrottlingException`);
  expect(request.sent).toBe(2);
});

test.each<[Effect, string, number]>([
  ['once', 'timeout possible: UpdateItem failed: AttemptTimeout', 1],
  ['none', 'timeout none: UpdateItem failed: AttemptTimeout', 4],
])(
  '%s: an attempt without a response times out after five seconds',
  async (effect, outcome, sent) => {
    const { send, clock } = createCalls(0);
    const signals: AbortSignal[] = [];
    const result = outcomeOf(
      send({
        effect,
        send(signal) {
          signals.push(signal);
          return NEVER;
        },
      }),
    );
    for (let attempt = 1; attempt <= sent; attempt++) {
      await settle();
      await clock.advance(4_999);
      expect(signals.map(({ aborted }) => aborted)).toEqual([
        ...Array(attempt - 1).fill(true),
        false,
      ]);
      await clock.advance(1);
    }

    expect(await result).toBe(outcome);
    expect(signals.map(({ aborted }) => aborted)).toEqual(Array(sent).fill(true));
    expect(clock.waiting()).toBe(0);
  },
);

test('no retry starts later than twenty seconds after the first attempt', async () => {
  const { calls, clock } = createCalls(0);
  const request = { effect: 'none', sent: 0, send: () => NEVER } as const;
  const signals: AbortSignal[] = [];
  const send = (signal: AbortSignal) => {
    signals.push(signal);
    return NEVER;
  };
  const result = outcomeOf(calls.operation('s3', 'GetObject')({ ...request, send }));
  await clock.advance(15_000);
  await clock.advance(15_000);

  expect(await result).toBe('timeout none: GetObject failed: AttemptTimeout');
  expect(signals).toHaveLength(2);
});

test.each([NO_EFFECT, CONFLICT])('$name is retried for five seconds', async (error) => {
  const { send, clock } = createCalls(0.5);
  const outcomes = [];
  void outcomeOf(send(failing(times(1_000, error), 'once'))).then((one) => outcomes.push(one));
  await settle();
  while (clock.elapsedMs() < 4_900) await clock.advance(100);
  expect(outcomes).toEqual([]);
  await clock.advance(1_000);
  expect(outcomes).toEqual([`${NONE} ${error.name}`]);
});

test('the back-off doubles, with jitter', async () => {
  const { send, clock } = createCalls(0.5);
  const request = failing([UNKNOWN, UNKNOWN, UNKNOWN], 'none');
  const result = send(request);
  for (const [pauseMs, sent] of [
    [25, 2],
    [50, 3],
    [100, 4],
  ] as const) {
    await settle();
    await clock.advance(pauseMs - 1);
    expect(request.sent).toBe(sent - 1);
    await clock.advance(1);
    expect(request.sent).toBe(sent);
  }

  expect(await result).toBe('answer');
});

test.each([
  { error: CONFLICT, pausesMs: [10, 20, 40, 80, 160, 200, 200] },
  { error: NO_EFFECT, pausesMs: [50, 100, 200, 400, 800, 1_000, 1_000] },
])('the back-off after $error.name stops doubling at its cap', async ({ error, pausesMs }) => {
  const { send, clock } = createCalls(1);
  const request = failing(times(pausesMs.length, error), 'once');
  const result = send(request);
  await settle();
  for (const [index, pauseMs] of pausesMs.entries()) {
    await clock.advance(pauseMs - 1);
    expect(request.sent).toBe(index + 1);
    await clock.advance(1);
    expect(request.sent).toBe(index + 2);
  }

  expect(await result).toBe('answer');
});

test('closing ends the back-off, and fails the pending retry', async () => {
  const { calls, send, clock } = createCalls(1);
  const request = failing([UNKNOWN], 'none');
  const result = outcomeOf(send(request));
  await settle();
  expect(clock.waiting()).toBe(1);
  calls.close();

  expect(await result).toBe('unavailable none: UpdateItem failed: InternalServerError');
  expect(request.sent).toBe(1);
});

test('a recovered error becomes a response, and is counted as refused', async () => {
  const { send, meter } = createCalls(0);
  const conflict = named('ConditionalCheckFailedException');
  const request = {
    ...failing([conflict], 'once' as const),
    recover: (error: unknown) => (error === conflict ? { response: 'refused' } : undefined),
  };

  expect(await send(request)).toBe('refused');
  expect(await outcomeOf(send(failing([NO_EFFECT, UNKNOWN], 'once')))).toMatch('possible');
  expect(await send(failing([], 'once'))).toBe('answer');
  expect(countsOf(meter.exposition())).toEqual([
    'varve_aws_requests_total{service="dynamodb",operation="UpdateItem",outcome="done"} 1',
    'varve_aws_requests_total{service="dynamodb",operation="UpdateItem",outcome="failed"} 1',
    'varve_aws_requests_total{service="dynamodb",operation="UpdateItem",outcome="refused"} 1',
    'varve_aws_requests_total{service="dynamodb",operation="UpdateItem",outcome="throttled"} 1',
    'varve_aws_request_seconds_count{service="dynamodb",operation="UpdateItem"} 4',
  ]);
});

function countsOf(exposition: string): string[] {
  const lines = exposition.split('\n');
  const total = lines.filter((line) => line.startsWith('varve_aws_requests_total{'));
  return [...total, ...lines.filter((line) => line.startsWith('varve_aws_request_seconds_count'))];
}

test('T19: only throttling is remembered, even if the retry succeeds', async () => {
  const { calls, clock, send } = createCalls(0);
  await Promise.all([send(failing([CONFLICT], 'once')), clock.advance(100)]);
  expect(calls.throttledMs()).toBe(Number.NEGATIVE_INFINITY);
  await Promise.all([send(failing([NO_EFFECT], 'once')), clock.advance(100)]);
  expect(calls.throttledMs()).toBeGreaterThanOrEqual(100);
});
