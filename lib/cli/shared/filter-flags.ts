/** The flags that make up the filter of a read or a group. Every repetition counts (SPEC F11). */

import type { Command } from 'commander';
import type { Filter } from '../../client/read/filter.ts';
import { UsageError } from '../../core/usage-error.ts';
import { asFields } from '../../wire/fields.ts';
import { pairs } from './arguments.ts';
import { collecting } from './repeated-flags.ts';

type HeaderValues = ReadonlyMap<string, readonly string[]>;

/** The command's action gets the combined flags as `filter`. */
export function withFilter(command: Command): Command {
  return command
    .option(
      '--filter <filter>',
      'comma-separated filter values, or a JSON filter; repeatable',
      collecting(addFilter),
    )
    .option(
      '-H, --header <name=value>',
      'only messages with this header; repeat a name to accept any of its values',
      collecting(addHeader),
    )
    .option('--match <mode>', 'whether all conditions must match (default), or any')
    .hook('preAction', () => {
      const flags = command.opts<{ filter?: readonly Filter[]; header?: HeaderValues }>();
      const filters = [...(flags.filter ?? []), ...headerFilters(flags.header)];
      delete flags.header;
      if (filters.length > 0)
        command.setOptionValue('filter', filters.length === 1 ? filters[0] : filters.flat());
    });
}

function addFilter(text: string, previous: readonly Filter[] = []): readonly Filter[] {
  try {
    return [...previous, /^\s*[[{]/.test(text) ? JSON.parse(text) : text];
  } catch (cause) {
    throw new UsageError(`--filter is not valid JSON: ${asFields(cause)['message']}`, { cause });
  }
}

function addHeader(text: string, previous: HeaderValues = new Map()): HeaderValues {
  const headers = new Map(previous);
  for (const [name, value] of Object.entries(pairs(text)))
    headers.set(name, [...new Set(previous.get(name)).add(value)]);
  return headers;
}

/** A single value is no list, so that it equals the same filter in a file. `x-stream-filter` takes its values as one string. */
function headerFilters(headers: HeaderValues = new Map()): readonly Filter[] {
  return Array.from(headers, ([name, values]) => ({
    [name]: values.length === 1 || name === 'x-stream-filter' ? values.join(',') : values,
  }));
}
