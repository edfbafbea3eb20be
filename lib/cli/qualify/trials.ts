/** The trials of `varve qualify` beyond the smoke checks. */

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { paginateListObjectsV2 } from '@aws-sdk/client-s3';
import { connect } from '../../client/connect.ts';
import { settledStatus } from '../../deploy/stage/remove-stage.ts';
import type { Finding } from '../../deploy/stage/stage.ts';
import { asFields } from '../../wire/fields.ts';
import { expectEqual, type Page, publish, Skipped, texts } from '../smoke/checks.ts';
import { type Files, stackError, submit, templateOf } from './disposable-stage.ts';
import { SCOPED_ROLE } from './scoped-role.ts';
import { echoes, pushToEcho, type Trial, type TrialContext, until } from './trial.ts';

/** Longer than the five minutes by which this machine's clock can differ from AWS's and still sign requests. */
const ASSIST_JOB_MS = 6 * 60_000;

const logOf = (name: string) => `see the report's errors, and the throttles and role of ${name}`;
const range = (length: number) => Array.from({ length }, (_, index) => index);
const clientOf = ({ target }: TrialContext) =>
  connect({ url: target.address.url, fetch: target.fetch });

/** Waits for the stream's first messages. */
async function expectTexts(context: TrialContext, ...expected: string[]): Promise<Page> {
  const page = await until(context, async () => {
    const read = await context.target.json<Page>(`GET ${context.stream}/messages?from=0`);
    return read.messages.length > 0 && read;
  });
  expectEqual('messages', texts(page), expected);
  return page;
}

function expectOnTime({ messages }: Page, dueMs: number): void {
  const lateMs = Number(messages[0]?.timestamp) - dueMs;
  if (!(lateMs >= 0 && lateMs < 60_000)) throw new Error(`it arrived ${lateMs} ms late`);
}

/** `expected` has the offset and the attempt of each call. Returns the state of the group. */
async function expectCalls(context: TrialContext, bodies: object[], expected: string[]) {
  const settled = await pushToEcho(context);
  await publish(context, ...bodies.map((json) => ({ json })));
  const calls = () => echoes(context, expected.length);
  await calls();
  const state = await settled(bodies.length);
  const made = (await calls()).map(({ offset, attempt }) => `${offset}/${attempt}`);
  expectEqual('calls, as offset/attempt', made.sort(), expected.sort());
  return state;
}

const NEVER_TRIED: readonly string[] = [
  'the CDK construct and its custom resource',
  'the HTTP API',
  'token authentication',
  'callers and targets in other accounts',
  'push to URLs',
  'super streams',
  'recurring schedules',
  'the expiry of idempotency keys',
  'backlog metrics and the dashboard',
  'all alarms but one',
  'upgrades and restores',
  'servers on the same table (AMQP and MQTT)',
  'sustained load',
];

/** Lists the features that the run did not test. */
export function notTried(checks: readonly Finding[]): readonly string[] {
  const triedScopes = checks.some(
    ({ name, status }) => name === SCOPED_ROLE.name && status !== 'not_run',
  );
  return triedScopes ? NEVER_TRIED : ['roles with scopes', ...NEVER_TRIED];
}

/** These mostly wait, and run concurrently. */
export const TRIALS: readonly Trial[] = [
  {
    name: 'push with a retry and a dead letter',
    hint: logOf('push'),
    async run(context) {
      const bodies = range(3).map((failures) => ({ failures }));
      const { dead } = await expectCalls(context, bodies, ['0/1', '1/1', '1/2', '2/1', '2/2']);
      expectEqual('dead messages', dead, 1);
    },
  },
  {
    name: 'delay of 90 s',
    hint: logOf('deliver'),
    async run(context) {
      const { held } = await publish(context, { text: 'later', delay_ms: 90_000 });
      expectOnTime(await expectTexts(context, 'later'), Number(held?.[0]?.due));
    },
  },
  {
    name: 'queue TTL',
    hint: logOf('deliver'),
    async run(context) {
      const { target, name } = context;
      const dead = { dead_letter_exchange: '', dead_letter_routing_key: name };
      await target.json('PUT queues/expiring', { message_ttl: '2s', ...dead });
      await target.json('POST queues/expiring/messages', { messages: [{ text: 'expired' }] });
      await expectTexts(context, 'expired');
    },
  },
  {
    name: 'exchange',
    hint: logOf('api'),
    async run(context) {
      const exchange = clientOf(context).exchange('topics');
      await exchange.declare({ type: 'topic' });
      await exchange.bind({ destination: context.name, routingKey: 'eu.*' });
      const messages = ['us.a', 'eu.a'].map((text) => ({ text, routingKey: text }));
      await exchange.publish(messages, { mandatory: false });
      await expectTexts(context, 'eu.a');
    },
  },
  {
    name: 'express flush',
    hint: logOf('maintain'),
    settings: { storage_class: 'express' },
    async run(context) {
      const { account, bucket: Bucket } = context.stage;
      const { stream_id } = await clientOf(context).stream(context.name).describe();
      const isInBucket = async () => {
        const pages = await Array.fromAsync(
          paginateListObjectsV2({ client: account.s3 }, { Bucket }),
        );
        return pages.some(({ Contents }) => Contents?.some(({ Key }) => Key?.includes(stream_id)));
      };
      await publish(context, { text: 'small' });
      expectEqual('in the bucket before the flush', await isInBucket(), false);
      await until(context, isInBucket);
      await expectTexts(context, 'small');
    },
  },
  {
    name: 'retention',
    hint: logOf('maintain'),
    settings: { max_age: '30s', segment_max_bytes: 1 },
    async run(context) {
      const stream = clientOf(context).stream(context.name);
      const hasDropped = async () => (await stream.describe()).first > 0;
      for (const text of ['old', 'new']) await publish(context, { text });
      expectEqual('dropped before its age', await hasDropped(), false);
      await until(context, hasDropped);
    },
  },
  {
    name: 'named schedule',
    hint: logOf('deliver'),
    async run(context) {
      const schedule = clientOf(context).schedule(context.name);
      const message = { text: 'scheduled' };
      const { next } = await schedule.set({ stream: context.name, delay: '20s', message });
      await until(context, async () => (await schedule.describe()).state === 'finished');
      expectOnTime(await expectTexts(context, 'scheduled'), Number(next[0]));
    },
  },
];

/** These run one at a time, because their concurrent requests together would exceed a low quota. */
export const REQUEST_TRIALS: readonly Trial[] = [
  {
    name: 'read plan',
    hint: 'check that no policy of your organization refuses presigned S3 URLs from this network',
    async run(context) {
      // Incompressible, so the object contains it unchanged.
      const body = randomBytes(64);
      await publish(context, { base64: body.toString('base64') });
      const { objects } = await clientOf(context).stream(context.name).readPlan({ from: 0 });
      const response = await fetch(objects[0]?.url ?? '', { signal: context.signal });
      const hasMessage = Buffer.from(await response.arrayBuffer()).includes(body);
      expectEqual(
        'object',
        { status: response.status, hasMessage },
        { status: 200, hasMessage: true },
      );
    },
  },
  {
    name: 'publish of 4 MiB',
    hint: 'check for a proxy that limits requests, and the memory of api',
    async run(context) {
      const stream = clientOf(context).stream(context.name);
      const bodies = range(4).map(() => randomBytes(2 ** 20 - 256));
      await stream.publish(bodies.map((body) => ({ body })));
      const read = await Array.fromAsync(stream.read({ from: 0, signal: context.signal }));
      const isIntact = Buffer.concat(read.map(({ body }) => body)).equals(Buffer.concat(bodies));
      expectEqual('intact', isIntact, true);
    },
  },
  {
    name: 'concurrent deduplication',
    hint: logOf('api'),
    settings: { deduplication: { header: 'id' } },
    async run(context) {
      const ids = range(10).map(String);
      const publisher = async () => {
        for (const id of ids) await publish(context, { text: id, headers: { id } });
      };
      await Promise.all(range(4).map(publisher));
      await expectTexts(context, ...ids);
    },
  },
  {
    name: 'idempotency key',
    hint: logOf('api'),
    async run(context) {
      const keys = range(10).map(String);
      const publisher = async () => {
        for (const key of keys) await publish(context, { text: key, idempotency_key: key });
      };
      await Promise.all(range(4).map(publisher));
      await expectTexts(context, ...keys);
    },
  },
  {
    name: 'fair queue',
    hint: logOf('api'),
    async run(context) {
      const queue = clientOf(context).queue('tenants');
      await queue.declare({ fairness: 'key', maxInFlightPerKey: 2 });
      await queue.publish(range(200).map(() => ({ key: 'big', text: 'job' })));
      await queue.publish({ key: 'small', text: 'job' });
      const keys: unknown[] = [];
      // Concurrent requests reach different instances, which must keep the limit together.
      const receive = async () => {
        const claim = await queue.receive({ max: 10, lease: '5m' });
        keys.push(...(claim?.messages.map(({ key }) => key) ?? []));
      };
      await until(context, async () => {
        await Promise.all(range(3).map(receive));
        return keys.length >= 3;
      });
      expectEqual('keys in flight', keys.sort(), ['big', 'big', 'small']);
      await queue.delete();
    },
  },
  SCOPED_ROLE,
  {
    name: 'unsigned request',
    hint: 'check that nothing in the account changes the AuthType of new Function URLs',
    async run({ isEmulated, target, signal }) {
      const { status } = await fetch(`${target.address.url}/v1/streams`, { signal });
      if (status === 200 && isEmulated) throw new Skipped('this emulator ignores IAM');
      expectEqual('status', status, 403);
    },
  },
];

export const LONG_TRIALS: readonly Trial[] = [
  {
    name: 'five-minute call',
    hint: 'check for a NAT gateway or firewall that closes idle connections',
    minutesMax: 8,
    async run(context) {
      await expectCalls(context, [{ seconds: 290 }], ['0/1']);
    },
  },
  {
    name: 'runner handover',
    hint: logOf('push'),
    minutesMax: 15,
    async run(context) {
      // Ten minutes of calls. A runner claims for nine.
      const bodies = range(30).map(() => ({ seconds: 20 }));
      const once = bodies.map((_, offset) => `${offset}/1`);
      await expectCalls(context, bodies, once);
      const lines = await context.stage.logged(`${context.stage.name}-push`, 'pushed');
      const times = lines.map(({ message }) => Number(/"took_ms":(\d+)/.exec(message)?.[1] ?? 0));
      expectEqual('minutes of the longest runner', Math.floor(Math.max(...times) / 60_000), 9);
    },
  },
];

/** A light stage never calls `assist`. A job without tasks still reads the table and the bucket with its role. */
export const ASSIST: Trial = {
  name: 'call of assist',
  hint: logOf('assist'),
  async run({ stage }) {
    const name = `${stage.name}-assist`;
    const job = { job: 'maintenance', sequences: [], until_ms: Date.now() + ASSIST_JOB_MS };
    const result = await stage.account.invoke(name, job);
    if (result === undefined) throw new Error(`${name} does not exist`);
    const { done, failed } = asFields(result);
    if (done !== 0 || failed !== 0) throw new Error(`${name} returned ${JSON.stringify(result)}`);
  },
};

/** The dead letter of the push trial raises it. */
export const ALARM: Trial = {
  name: 'alarm',
  hint: 'check that the push trial passed, and that CloudWatch may publish to SNS topics',
  minutesMax: 10,
  async run(context) {
    const { account, name } = context.stage;
    if (context.isEmulated) throw new Skipped('an emulator does not raise alarms from logs');
    const input = { AlarmName: `${name}-dead`, HistoryItemType: 'Action' };
    const action = await until(context, async () => {
      const history = await account.query('monitoring', 'DescribeAlarmHistory', input);
      return history?.('HistorySummary')[0];
    });
    if (!action.startsWith('Successfully')) throw new Error(action);
  },
};

/** The update changes `api`, and then waits for a signal that never comes. */
export const rollback = (files: Files): Trial => ({
  name: 'rollback',
  hint: 'check that your credentials may update the functions',
  minutesMax: 15,
  async run(context) {
    const { stage, signal } = context;
    const template = templateOf(stage, files);
    const { Resources } = template;
    const timeout = Resources.ApiLambdaFunction.Properties.Timeout++;
    Resources.Handle = { Type: 'AWS::CloudFormation::WaitConditionHandle' };
    Resources.Failure = {
      Type: 'AWS::CloudFormation::WaitCondition',
      DependsOn: 'ApiLambdaFunction',
      Properties: { Handle: { Ref: 'Handle' }, Timeout: '1' },
    };
    await publish(context, { text: 'before' });
    await submit(stage, 'UpdateStack', template);
    const status = await settledStatus(stage, signal);
    const reached = (await stage.stack('DescribeStackEvents'))?.('LogicalResourceId');
    if (status !== 'UPDATE_ROLLBACK_COMPLETE' || !reached?.includes('Failure'))
      throw await stackError(stage, status);
    stage.forget();
    const { Configuration } = await stage.require(`${stage.name}-api`);
    expectEqual('timeout of api', Configuration.Timeout, timeout);
    await publish(context, { text: 'after' });
    await expectTexts(context, 'before', 'after');
    if (context.isEmulated) throw new Skipped("only the emulator's imitation rolled back");
  },
});

export const AUDIT: Trial = {
  name: 'audit',
  hint: 'report this as a bug, with the report',
  async run({ stage, signal }) {
    const own = Object.entries(process.env).filter(([name]) => !name.startsWith('VARVE_'));
    const env = { ...Object.fromEntries(own), AWS_REGION: stage.account.region };
    const program = fileURLToPath(new URL('../varve.ts', import.meta.url));
    const args = [
      program,
      'audit',
      '--store=aws',
      `--bucket=${stage.bucket}`,
      `--table=${stage.name}`,
    ];
    await promisify(execFile)(process.execPath, args, { env, signal }).catch(
      ({ code, stdout, stderr, message }) => {
        throw code === 1 ? new Error(stdout || stderr) : new Skipped(stderr || message);
      },
    );
  },
};
