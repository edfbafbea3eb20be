/** `varve push`: the function or URL that Varve calls with the messages of a group or queue. */

import type { Command } from 'commander';
import type { Push, PushInfo, PushSettings } from '../../client/push/push.ts';
import { UsageError } from '../../core/usage-error.ts';
import { errorText, failingKeysText, refusedMessage } from '../../reports/diagnosis.ts';
import { backlogNote } from '../../reports/units.ts';
import { kindOf } from '../shared/advice.ts';
import {
  commandGroup,
  countPerPeriod,
  deleteCommand,
  integer,
  numberOrText,
  settingsOf,
  withSet,
} from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { runAsking } from '../shared/guard-removals.ts';

const EXAMPLES = [
  'set orders billing --to billing-handler --batch-size 100',
  'set --queue emails --to https://shop.example/hook --rate 10/1m',
  'update orders billing --concurrency 1',
  'update --queue emails --new-secret',
  'show clicks counter --super-stream',
  'pause orders billing',
  'resume --queue emails',
  'delete orders billing',
];

interface Flags {
  readonly to?: string;
  readonly secret?: readonly string[];
  readonly header?: readonly string[];
  readonly newSecret?: boolean;
  readonly ifExists?: boolean;
  readonly yes?: boolean;
  readonly set?: Record<string, string>;
}

/** Adds the arguments that name a group, and an action on its target. */
type AddAction = (
  command: Command,
  act: (target: Push, flags: Flags, name: string) => Promise<void>,
) => void;

export function addPush(program: Command, context: Context): void {
  const push = commandGroup(program, 'push', EXAMPLES)
    .description('call a function or URL with the messages of a group or queue')
    .option('--queue <name>', 'a queue, instead of [stream] [group]')
    .option('--super-stream', '[stream] names a super stream');
  const add: AddAction = (command, act) =>
    command.arguments('[stream] [group]').action(async (stream, group, flags) => {
      const { target, name } = ownerOf(
        context,
        await findOwner(context, { ...push.opts(), stream, group }),
      );
      return act(target, flags, name);
    });

  add(
    withSettings(
      push
        .command('set')
        .requiredOption('--to <target>', 'a URL, or a Lambda function’s name or ARN'),
    )
      .description('create or replace a target')
      .option('--paused', 'make no calls until it is resumed')
      .option(
        '-y, --yes',
        'set it without asking, even if it gets the messages of another group again',
      ),
    async (target, { to = '', yes, ...flags }, name) => {
      const destination = /\/\/|\./.test(to) ? { url: to } : { function: to };
      const settings = { ...destination, ...settingsFrom(flags) };
      const info = await runAsking(context, yes, (consent) => target.set(settings, consent));
      await printWithSecret(
        context,
        info,
        withBacklog(`${name} is pushed to ${shortTarget(info)}`, info.backlog),
      );
    },
  );
  add(
    withSettings(push.command('update'))
      .description('change settings')
      .option('--new-secret', 'replace the signing keys by a generated one'),
    async (target, flags, name) =>
      printWithSecret(
        context,
        await target.update(settingsFrom(flags)),
        `updated the target of ${name}`,
      ),
  );
  addControls(push, context, add);
}

function addControls(push: Command, context: Context, add: AddAction): void {
  add(
    push
      .command('show')
      .alias('info')
      .description('show the settings, the state and the last error'),
    async (target) => {
      const info = await target.describe();
      const { status, ...settings } = info;
      const { state, retry_at, last_error: error } = status;
      const readable = {
        state,
        retry_at,
        failing_since: status.failing_since,
        last_error: error?.code,
        last_error_detail: errorText(error?.error),
        last_error_at: error?.at,
        failing_keys: status.failing_keys && failingKeysText(status.failing_keys),
        refused_messages: status.refused_messages?.map(refusedMessage).join(', '),
        ...settings,
      };
      await context.print(context.options.json ? info : readable);
    },
  );
  add(
    push.command('pause').description('stop the calls; messages accumulate'),
    async (target, _, name) => context.print(await target.pause(), `paused the target of ${name}`),
  );
  add(
    push.command('resume').description('continue the calls, and end the waits of a failing target'),
    async (target, _, name) =>
      context.print(await target.resume(), `resumed the target of ${name}`),
  );
  add(
    deleteCommand(push).description('delete a target; the messages stay'),
    async (target, flags, name) => {
      await target.delete(flags);
      await context.print({ deleted: name }, `deleted the target of ${name}`);
    },
  );
}

export interface OwnerArguments {
  readonly queue?: string;
  readonly superStream?: boolean;
  readonly stream: string | undefined;
  readonly group: string | undefined;
}

/** Finds out whether `stream` names a queue or a super stream. */
export async function findOwner(context: Context, given: OwnerArguments): Promise<OwnerArguments> {
  const { stream, group, queue, superStream } = given;
  if (stream === undefined || queue !== undefined || superStream) return given;
  const kind = await kindOf(context.client, stream);
  if (kind === 'queue' && group === undefined) return { queue: stream, stream: undefined, group };
  return { ...given, superStream: kind === 'super stream' };
}

export function withBacklog(summary: string, backlog = 0): string {
  return backlog > 0 ? `${summary}; ${backlogNote(backlog)}` : summary;
}

export function ownerOf(
  context: Context,
  { queue, superStream, stream, group: name }: OwnerArguments,
): { readonly target: Push; readonly name: string } {
  if (queue !== undefined && stream === undefined && !superStream)
    return { target: context.client.queue(queue).push, name: `queue ${queue}` };
  if (queue !== undefined || stream === undefined || name === undefined)
    throw new UsageError('name either a stream and its group, or a queue, as in --queue <name>');
  const source = superStream ? { superStream: stream } : { stream };
  return { target: context.client.group({ ...source, name }).push, name: `group ${name}` };
}

function withSettings(command: Command): Command {
  return withSet(
    command
      .option('--format <format>', 'sqs, batch or raw (default: sqs for a function, raw for a URL)')
      .option('--batch-size <count>', 'messages per call', integer)
      .option('--batch-window <duration>', 'time to wait for a full batch', numberOrText)
      .option('--concurrency <count>', 'open calls', integer)
      .option('--rate <calls/period>', 'evenly spaced calls, such as 5/s or 10/1m', rate)
      .option('--timeout <duration>', 'time after which a call fails', numberOrText)
      .option(
        '--secret <key>',
        'a whsec_ signing key; repeat it during a rotation',
        (key: string, keys: readonly string[] = []) => [...keys, key],
      )
      .option('--authorization <value>', 'that header of each call')
      .option(
        '-H, --header <name=value>',
        'a further header of each call; repeat it for all of them',
        (text: string, all: readonly string[] = []) => [...all, text],
      ),
  );
}

function rate(text: string): PushSettings['rate'] {
  const { count: calls, per } = countPerPeriod(text);
  return { calls, per };
}

function settingsFrom({ secret, newSecret, header, ...flags }: Flags): object {
  if (secret && newSecret) throw new UsageError('use either --secret or --new-secret');
  return {
    ...settingsOf<object>(flags),
    ...(header && { headers: Object.fromEntries(header.map(nameAndValue)) }),
    ...((secret || newSecret) && { secrets: secret ?? null }),
  };
}

/** Also takes curl's form, with a colon. The error omits the text, which can be a credential. */
function nameAndValue(text: string): [string, string] {
  const at = text.search(/[=:]/);
  if (at < 1) throw new UsageError('--header needs a name and a value, as in x-api-key=abc');
  return [text.slice(0, at), text.slice(at + 1)];
}

/** A URL's query can be a credential. */
function shortTarget({ function: name, url }: PushInfo): string {
  return name ?? `${url?.split('?')[0]}`;
}

async function printWithSecret(context: Context, info: PushInfo, summary: string): Promise<void> {
  await context.print(info, summary);
  if (info.secrets && !context.options.json)
    await context.write(`signing secret, shown only now: ${info.secrets[0]}\n`);
}
