/** Bounds a list for a person by a page, and says what it left out (SPEC MO21). */
import type { Command } from 'commander';
import { count } from '../../reports/units.ts';
import { integer } from './arguments.ts';
import type { Context } from './context.ts';

export const PAGE_ROWS = 50;

export interface PageFlags {
  readonly limit?: number;
  readonly all?: boolean;
}

interface PagedList<Item> {
  /** May return more than `limit` items. */
  load(range: {
    readonly limit?: number;
  }): AsyncIterable<Item> | Iterable<Item> | Promise<Iterable<Item>>;
  /** The columns of a table, or a function that prints the items. */
  readonly print: string | ((items: AsyncIterable<Item>) => Promise<void>);
  /** The length of the whole list, where that is cheap to learn. */
  total?(): Promise<number | undefined>;
}

export function withPaging(command: Command): Command {
  return command
    .option(
      '--limit <count>',
      `list at most this many (default: ${PAGE_ROWS}, and all with --json)`,
      integer,
    )
    .option('--all', 'list all of them');
}

export function listCommand(group: Command): Command {
  const command = group.command('list').alias('ls');
  return withPaging(command.option('--prefix <text>', 'only names that start with this'));
}

export function countedListCommand(group: Command): Command {
  return listCommand(group).option('--no-counts', 'omit the counts, which take longer to load');
}

export async function printPage<Item extends object>(
  context: Context,
  flags: PageFlags,
  { load, print, total }: PagedList<Item>,
): Promise<void> {
  const { json } = context.options;
  const limit = flags.limit ?? (flags.all || json ? undefined : PAGE_ROWS);
  let hasMore = false;
  async function* page(): AsyncGenerator<Item> {
    // One further item tells a person whether the list goes on.
    const range = limit === undefined ? {} : { limit: json ? limit : limit + 1 };
    let listed = 0;
    for await (const item of await load(range)) {
      hasMore = listed++ === limit;
      if (hasMore) return;
      yield item;
    }
  }
  await (typeof print === 'string' ? context.list(page(), print) : print(page()));
  if (!hasMore || json || limit === undefined) return;
  const length = await total?.();
  noteLeftOut(
    context,
    length && length > limit
      ? `${count(length - limit)} more`
      : `all but the first ${count(limit)}`,
  );
}

export function noteLeftOut(context: Context, what: string): void {
  context.warn(`left out ${what}; to list everything, use --all`);
}
