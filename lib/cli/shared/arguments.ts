/** Parsers and help text shared by the commands. */

import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseByteSize } from '../../core/values/byte-size.ts';
import { parseDuration } from '../../core/values/duration.ts';
import { collecting } from './repeated-flags.ts';

export function examples(...lines: readonly string[]): string {
  return `\nExamples:\n${lines.map((line) => `  varve ${line}`).join('\n')}`;
}

/** Adds a command group. Each subcommand's help shows the examples that start with its name. */
export function commandGroup(program: Command, name: string, lines: readonly string[]): Command {
  return program.command(name).addHelpText('afterAll', ({ command }) => {
    const own = lines.filter((line) => line.split(' ')[0] === command.name());
    return examples(...(own.length > 0 ? own : lines).map((line) => `${name} ${line}`));
  });
}

export function deleteCommand(group: Command): Command {
  return group.command('delete').alias('rm').option('--if-exists', 'succeed if it does not exist');
}

export function integer(text: string): number {
  if (/^[0-9]+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw new InvalidArgumentError('Expected a whole number, 0 or more.');
}

export function byteSize(text: string): number {
  const bytes = parseByteSize(text);
  if (bytes !== undefined) return bytes;
  throw new InvalidArgumentError('Expected a size such as 4096, 500MB or 1GiB.');
}

export function milliseconds(text: string): number {
  const parsed = parseDuration(text);
  if (parsed.kind === 'reject') throw new InvalidArgumentError(parsed.reason);
  return parsed.ms;
}

export function numberOrText(text: string): number | string {
  return /^-?[0-9]{1,15}$/.test(text) ? Number(text) : text;
}

/** A read position. A date needs no `ts:` prefix here. */
export function position(text: string): number | string {
  if (/^\d{4}-\d\d-\d\d$/.test(text)) return `ts:${text}T00:00:00Z`;
  return /^\d{4}-\d\d-\d\dT/i.test(text) ? `ts:${text}` : numberOrText(text);
}

/** After an unset and unquoted shell variable, the next flag would become the value, and lose its effect. */
export function notAFlag(text: string): string {
  if (text.startsWith('--')) throw new InvalidArgumentError('Expected a value, not a flag.');
  return text;
}

/** The parsed options by the names of their flags, for a program whose errors and variables derive from those. */
export function flagsOf<Flags>(command: Command): Flags {
  const entries = command.options
    .filter(({ negate }) => !negate)
    .map((option) => [option.name(), command.getOptionValue(option.attributeName())])
    .filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries);
}

/** Collects the values of an option that may be given several times. */
export const repeated = collecting((text: string, previous: readonly string[] = []): string[] => [
  ...previous,
  text,
]);

/** Collects repeated `name=value` or `name: value` options. */
export const pairs = collecting(
  (text: string, previous: Record<string, string> = {}): Record<string, string> => {
    const [, name, value = ''] = /^([^=:]+)(?:=|: *)(.*)$/s.exec(text) ?? [];
    if (name === undefined) throw new InvalidArgumentError('Expected name=value.');
    if (Object.hasOwn(previous, name))
      throw new InvalidArgumentError(`Expected one value for ${name}, which already has one.`);
    return { ...previous, [name]: value };
  },
);

/** Adds `--set`, which reaches the settings that have no flag of their own. */
export function withSet(command: Command): Command {
  return command.option(
    '--set <name=value>',
    'any setting of the API, as JSON or text; null resets it',
    pairs,
  );
}

export function withIdempotencyWindow(command: Command): Command {
  return command.option(
    '--idempotency-window <duration>',
    'how long an idempotency key is remembered, such as 7D',
    numberOrText,
  );
}

/** The server validates the result. */
export function settingsOf<Settings>({
  set = {},
  ...flags
}: {
  set?: Record<string, string>;
}): Settings {
  const entries = Object.entries(set).map(([name, text]) => [name, jsonOrText(text)]);
  return { ...flags, ...Object.fromEntries(entries) };
}

function jsonOrText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

export function withKey(command: Command): Command {
  const parse = (key: string): string => {
    // After an unset and unquoted shell variable, the next flag would become the key, and lose its effect.
    if (key.startsWith('--') && !command.parent?.args.includes(`--key=${key}`))
      throw new InvalidArgumentError(
        'Expected a key, not a flag; for a key that begins with "--", write --key=VALUE.',
      );
    // An unset shell variable gives an empty key, which must not select everything.
    if (key === '') throw new InvalidArgumentError('Expected a key that is not empty.');
    return key;
  };
  return command.option('-k, --key <key>', 'only the messages with exactly this key', parse);
}

/** For `purge`. Without it, the error would not name the command that takes a key. */
export function refusingKey(command: Command): Command {
  const refuse = (): never => {
    throw new InvalidArgumentError(
      'A purge removes every message; for one key of a queue, use "varve queues discard --key".',
    );
  };
  return command.addOption(new Option('-k, --key <key>').argParser(refuse).hideHelp());
}

export function withDeadSelection(command: Command): Command {
  return withKey(command)
    .option('--offsets <list>', 'only these comma-separated offsets', integers)
    .option('--reason <text>', 'only those that failed for exactly this reason')
    .option('--error-type <type>', 'only those that `errors` counts under this type');
}

export function integers(text: string): number[] {
  return text.split(/ *, */).map(integer);
}

export function withYes(command: Command): Command {
  return command.option('-y, --yes', 'do not ask for confirmation on a terminal');
}

/** Reads `5`, `5/s` or `10/1m`. The server validates the period. */
export function countPerPeriod(text: string): { readonly count: number; readonly per: string } {
  const [, count, period = 's'] = /^(\d+)(?:\/(.+))?$/.exec(text) ?? [];
  if (count === undefined) throw new InvalidArgumentError('Expected a rate such as 5/s or 10/1m.');
  return { count: Number(count), per: /^[a-z]+$/i.test(period) ? `1${period}` : period };
}

export function withDeadLetters(command: Command): Command {
  return command
    .option('--dead-letter-queue <name>', 'the queue that receives dead messages')
    .option('--dead-letter-exchange <name>', "receives dead messages; '' routes by queue name")
    .option('--dead-letter-routing-key <key>', 'routes them by this key instead of their own');
}
