/** Each way of declaring gives the same warnings, once. test/e2e/console has the console's. */
import { App, aws_lambda as lambda, Stack } from 'aws-cdk-lib';
import { test as base, describe, expect, onTestFinished, vi } from 'vitest';
import { stringify } from 'yaml';
import { type Client, connect } from '../../lib/client/connect.ts';
import { VarveStage } from '../../lib/deploy/cdk/stage.ts';
import { createApi } from '../support/api.ts';
import { runCli } from '../support/cli.ts';
import { listen } from '../support/http/listen.ts';
import { documentOf, type Entry, SLIPS } from '../support/slips.ts';

const test = base.extend('url', async ({ task: _ }) => {
  const api = createApi();
  const listening = await listen(api);
  onTestFinished(async () => {
    await listening[Symbol.asyncDispose]();
    await api.close();
  });
  return `http://127.0.0.1:${listening.port}`;
});

async function warningsOfCommand(
  url: string,
  command: string | readonly string[],
  document?: object,
): Promise<string[]> {
  const input = document ? [stringify(document)] : [];
  const { code, err } = await runCli(command, { env: { VARVE_URL: url }, input });
  expect(code, err).toBe(0);
  return err.split('\n').filter((line) => line.includes('warning:'));
}

function commandFor({ section, name, settings }: Entry): string[] {
  const pairs = (fields: object): string[] =>
    Object.entries(fields).map(
      ([key, value]) => `${key}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
    );
  if (section !== 'policies')
    return [section, 'create', name, ...pairs(settings).flatMap((pair) => ['--set', pair])];
  const { pattern, definition, apply_to: applyTo = 'all' } = settings;
  const flags = ['--apply-to', String(applyTo)];
  return [section, 'set', name, String(pattern), ...pairs(definition as object), ...flags];
}

function declare(client: Client, { section, name, settings }: Entry): Promise<object> {
  if (section === 'policies') return client.policy(name).set(settings as never);
  return client[section === 'streams' ? 'stream' : 'queue'](name).declare(settings);
}

function listening(url: string): { readonly client: Client; readonly heard: string[] } {
  const heard: string[] = [];
  return { client: connect({ url, onWarning: (message) => heard.push(message) }), heard };
}

async function byCommands(url: string, entries: readonly Entry[]): Promise<string[]> {
  const lines: string[] = [];
  for (const entry of entries) lines.push(...(await warningsOfCommand(url, commandFor(entry))));
  return lines;
}

function byFile(url: string, entries: readonly Entry[], flags = ''): Promise<string[]> {
  return warningsOfCommand(url, `apply -f -${flags}`, documentOf(entries));
}

function newStack(app: App, name: string): Stack {
  // Only the built package has the custom resource's bundle.
  vi.spyOn(lambda.Code, 'fromAsset').mockImplementation(() => lambda.Code.fromCfnParameters());
  onTestFinished(() => void vi.restoreAllMocks());
  return new Stack(app, name);
}

/** Fails for a warning, as `cdk synth --strict` does. */
function notesOf(app: App): string[] {
  const messages = app.synth().stacks.flatMap((stack) => stack.messages);
  expect(messages.filter(({ level }) => level !== 'info')).toEqual([]);
  return messages.map(({ entry }) => String(entry.data));
}

const WAYS: Record<string, (url: string, entries: readonly Entry[]) => Promise<string[]>> = {
  async HTTP(url, entries) {
    const messages: string[] = [];
    for (const { section, name, settings } of entries) {
      const body = JSON.stringify(settings);
      const response = await fetch(`${url}/v1/${section}/${name}`, { method: 'PUT', body });
      const { warnings = [] } = await response.json();
      messages.push(...warnings.map(({ message }) => message));
    }
    return messages;
  },
  async 'declare()'(url, entries) {
    const { client, heard } = listening(url);
    for (const entry of entries) await declare(client, entry);
    return heard;
  },
  async "the client's import"(url, entries) {
    const { client, heard } = listening(url);
    await client.definitions.apply(documentOf(entries));
    return heard;
  },
  commands: byCommands,
  'a YAML file': byFile,
  'a dry run': (url, entries) => byFile(url, entries, ' --dry-run'),
  async CDK(_, entries) {
    const app = new App();
    VarveStage.attach(newStack(app, 'shop'), { stage: 'shop', definitions: documentOf(entries) });
    return notesOf(app);
  },
};

describe.each(Object.entries(WAYS))('through %s', (_, way) => {
  test.for(SLIPS)('IN28: $code is named once', async ({ text, entries }, { url }) => {
    const messages = await way(url, entries);

    expect(messages.filter((message) => message.includes(text))).toHaveLength(1);
  });
});

test('IN31: synthesis notes what a deployment would refuse', async () => {
  const notes = await WAYS.CDK(undefined, [
    { section: 'queues', name: 'jobs', settings: { message_ttl: 3_600, max_length: 9 } },
    { section: 'policies', name: 'a', settings: { pattern: '^j', definition: { max_length: 5 } } },
  ]);

  for (const text of ['3600 means 3600 milliseconds', 'max_length 9 would have no effect'])
    expect(notes.filter((note) => note.includes(text))).toHaveLength(1);
});

describe('a command', () => {
  test('T54: an update names its slips before it changes anything', async ({ url }) => {
    const queue = connect({ url }).queue('q');
    await queue.declare();
    const update = 'queues update q --expires 6m --message-ttl 7m';

    expect(await warningsOfCommand(url, `${update} --dry-run`)).toHaveLength(2);
    expect((await queue.describe()).settings).toEqual({});
    expect(await warningsOfCommand(url, update)).toHaveLength(2);
    expect(await warningsOfCommand(url, update)).toEqual([]);
  });
});

test('T55: the client sends 6min as it is written, and gets no warning for it', async ({ url }) => {
  const heard: string[] = [];
  const bodies: string[] = [];
  const client = connect({
    url,
    onWarning: (message) => heard.push(message),
    fetch(input, init) {
      bodies.push(new TextDecoder().decode(init?.body as Uint8Array));
      return fetch(input, init);
    },
  });
  const results = [
    await client.stream('s').declare({ maxAge: '6min' }),
    await client.stream('s').previewUpdate({ maxAge: '7 minutes' }),
    await client.stream('s').update({ maxAge: '7 minutes' }),
    await client.superStream('ss').declare({ partitions: 1, maxAge: '6min' }),
    await client.stream('s').group('g').create({ inactiveAfter: '6min' }),
    await client.queue('r').declare({ backoff: { base: '1s', cap: '1 month' } }),
    await client.policy('p').set({ pattern: '^x', definition: { 'max-age': '6min' } }),
  ];

  expect(bodies[0]).toBe('{"max_age":"6min"}');
  expect(results.filter((result) => 'warnings' in result)).toEqual([]);
  expect(heard).toEqual([]);

  const mixed = await client.queue('q').declare({ messageTtl: '6min', expires: '7m' });
  expect(mixed).toMatchObject({ warnings: [{ code: 'ambiguous_unit', field: 'expires' }] });
  expect(heard).toEqual([expect.stringContaining('expires 7m means')]);
});

test('T55: a command is as quiet for a word', async ({ url }) => {
  for (const flags of ['--message-ttl 6min', '--backoff 1month', '--backoff 30D'])
    expect(await warningsOfCommand(url, `queues create q${flags.length} ${flags}`)).toEqual([]);
});

test('IN28: two stacks that share a queue and its target note each slip once', () => {
  const app = new App();
  const queues = [{ name: 'jobs', max_attempts: 5, message_ttl: '6m' }];
  const varve = VarveStage.attach(newStack(app, 'data'), { stage: 's', definitions: { queues } });
  const worker = newStack(app, 'worker');
  const handler = new lambda.Function(worker, 'Handler', {
    runtime: lambda.Runtime.NODEJS_26_X,
    handler: 'index.handler',
    code: lambda.Code.fromInline('exports.handler = () => {};'),
  });
  varve.grant(handler);
  varve.push({ queue: 'jobs' }, handler);
  VarveStage.attach(worker, {
    stage: 's',
    definitions: { streams: [{ name: 'a', max_age: '7m' }] },
  });

  expect(notesOf(app).filter((note) => note.includes('varve:setting'))).toEqual([
    expect.stringContaining('message_ttl 6m means'),
    expect.stringContaining('max_age 7m means'),
  ]);
});

test('T56: the client names the resource of a new warning, once', async ({ url }) => {
  const { client, heard } = listening(url);
  await client.queue('a/b').declare({ expires: '6m' });
  await client.stream('groups').declare({ maxAge: '6m' });
  await client.stream('groups').group('g').create({ inactiveAfter: '6m' });
  await client.policy('p').set({ pattern: '^x', definition: { 'max-age': '6m' } });
  await client.definitions.apply({ queues: [{ name: 'c', expires: '6m' }] });

  expect(heard.map((message) => message.slice(0, message.lastIndexOf(': ')))).toEqual([
    'queue "a/b"',
    'stream "groups"',
    'stream "groups", group "g"',
    'policy "p"',
    'queues[0] ("c")',
  ]);
});

test('T56: a command does not repeat a warning with the name of its resource', async ({ url }) => {
  const { err } = await runCli('queues create q --expires 6m --message-ttl 6min', {
    env: { VARVE_URL: url },
  });

  expect(err.trim().split('\n')).toHaveLength(1);
});
