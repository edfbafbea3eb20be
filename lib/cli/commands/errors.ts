/** `errors`, which `varve groups` and `varve queues` share, and the advice after a selection of nothing. */
import { type Command, Option } from 'commander';
import type { ErrorCounts, ErrorOptions, Group, KeyCounts } from '../../client/connect.ts';
import { exampleText } from '../../reports/diagnosis.ts';
import { count, keyText } from '../../reports/units.ts';
import { withKey } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';
import { table } from '../shared/format.ts';
import { progressLines } from '../shared/progress.ts';

type Source = Pick<Group, 'errors'>;
type ErrorFlags = Pick<ErrorOptions, 'waiting' | 'key' | 'keys'>;

export function withErrorFlags(command: Command): Command {
  return withKey(command)
    .option('--waiting', 'count the unfinished messages whose last attempt failed instead')
    .addOption(
      new Option('--keys', 'list only the keys with the most, also with --json').conflicts('key'),
    );
}

export async function printErrorCounts(
  context: Context,
  source: Source,
  flags: ErrorFlags,
): Promise<void> {
  const { waiting } = flags;
  const noun = waiting ? 'waiting' : 'dead';
  const { items, has_more: hasMore, keys } = await loadCounts(context, source, flags);
  if (flags.keys && context.options.json) await context.list(keys?.items ?? [], '');
  if (!flags.keys) {
    const rows = items.map((item) => ({ ...item, example: exampleText(item) }));
    await context.list(rows, `count error_type ${waiting ? 'next_due=next_due_at ' : ''}example`);
  }
  if (keys && !context.options.json) await context.write(keyTable(keys, flags));
  if (hasMore) context.warn(`further ${noun} messages are not in these counts`);
  if (keys?.incomplete)
    context.warn(
      `the counts by key are incomplete, because not all ${noun} messages were read; --key counts all of one key`,
    );
  if (waiting || items.length > 0 || context.options.json) return;
  const retries = await source.errors({ waiting: true }).catch(() => undefined);
  if (retries?.items.length)
    context.warn('some messages wait for a retry; add --waiting to count them');
}

/** Counting by key reads the messages, so a script gets it only on request. */
async function loadCounts(
  context: Context,
  source: Source,
  flags: ErrorFlags,
): Promise<ErrorCounts> {
  if (flags.key !== undefined)
    return await source.errors({ ...flags, onProgress: progressLines(context, 'counted') });
  if (flags.keys || context.options.json) return await source.errors(flags);
  return await source.errors({ ...flags, keys: true });
}

function keyTable({ items, total }: KeyCounts, { keys: isAlone }: ErrorFlags): string {
  if (!isAlone && items.every(({ key }) => key === null)) return '';
  const rows = items.map((item) => ({ ...item, key: keyText(item.key) }));
  const share = total > items.length ? ` (${items.length} of ${count(total)})` : '';
  const heading = isAlone ? '' : `\nKeys with the most failures${share}:\n`;
  return `${heading}${table(rows, ['count', 'key'])}\n`;
}

/** For a selection that matched nothing. It is only advice, so it never fails the command. */
export async function explainEmptySelection(
  context: Context,
  source: Source,
  {
    errorType,
    reason,
    key,
  }: { readonly errorType?: string; readonly reason?: string; readonly key?: string },
): Promise<void> {
  // For a script, selecting nothing is routine.
  if (reason !== undefined && !context.options.json)
    context.warn('no message was selected; --reason must equal the whole reason, not a part of it');
  else if (key !== undefined && !context.options.json)
    context.warn('no message was selected; --key must equal the whole key, in the same case');
  if (errorType === undefined) return;
  const counts = await source.errors().catch(() => undefined);
  const types = counts?.items.map(({ error_type }) => error_type) ?? [];
  if (types.length === 0 || types.includes(errorType)) return;
  const names = types.map((type) => JSON.stringify(type)).join(', ');
  context.warn(
    `--error-type ${JSON.stringify(errorType)} selected no message; the types are ${names}${counts?.has_more ? ', and possibly others' : ''}`,
  );
}
