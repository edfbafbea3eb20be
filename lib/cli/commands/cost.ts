/** The flags of `varve cost`. */

import type { Command } from 'commander';
import { UsageError } from '../../core/usage-error.ts';
import { FLAG_DEFAULTS } from '../cost/flag-defaults.ts';
import { examples, flagsOf } from '../shared/arguments.ts';
import type { Context } from '../shared/context.ts';

/** Commander does not get the defaults, because some flags are refused unless another is given. */
function about(name: keyof typeof FLAG_DEFAULTS, value: string, text: string): [string, string] {
  return [`--${name} <${value}>`, `${text} (default: ${FLAG_DEFAULTS[name]})`];
}

function withTraffic(command: Command): Command {
  return command
    .option(...about('messages-per-second', 'rate', 'on all streams together'))
    .option(...about('size', 'bytes', 'of a message, such as 512 or 4KiB'))
    .option(...about('batch', 'count', 'messages of one publish'))
    .option(...about('streams', 'count', 'streams that share the messages'))
    .option(
      ...about('partitions', 'count', 'of each stream; a publish is divided among them by key'),
    )
    .option(
      ...about('readers', 'count', 'each reads every stream; count one with a filter in full'),
    )
    .option(
      ...about('workers', 'count', 'work() loops of one group on each stream, besides the readers'),
    )
    .option(
      ...about(
        'read-every',
        'duration',
        'how often a reader polls; without it, those of a queue poll as work() does',
      ),
    )
    .option(...about('retention', 'duration', 'how long messages are kept'))
    .option(
      ...about(
        'compression',
        'factor',
        'by which stored messages shrink; JSON events reach about 5',
      ),
    )
    .option(...about('publishers', 'count', 'named ones, on each stream'))
    .option(...about('memory', 'MB', 'of the function that serves the API'))
    .option(...about('undelete-days', 'days', 'how long S3 keeps deleted objects'))
    .option(
      ...about(
        'deliver-hours',
        'hours',
        'hours a day with a delay, schedule or TTL due within a minute',
      ),
    );
}

function withFeatures(command: Command): Command {
  return command
    .option('--delayed', 'every message is delayed; those of one publish are due together')
    .option(
      '--cancelled <percent>',
      'of the delayed messages are cancelled one by one, such as 33%',
    )
    .option('--idempotency-keys', 'every message has an idempotency key')
    .option(...about('idempotency-window', 'duration', 'how long a key is remembered'))
    .option(
      '--deduplication <size>',
      'every message has a deduplication header, in a cache of this size',
    )
    .option('--long-poll', 'readers wait in the function instead of sleeping between polls')
    .option('--queue', 'queues: readers share the messages; set --retention to their wait')
    .option('--push', 'readers are push targets; their own functions are not included')
    .option(
      ...about(
        'push-batch',
        'count',
        'batch_size of a target; without it, calls grow as those of handler() do',
      ),
    )
    .option(...about('handler', 'duration', 'how long a target takes for a call'))
    .option(
      '--retries <percent[@wait]>',
      "of the attempts fail, and the backoff's base, such as 3%@30s (default: 0%@5s)",
    )
    .option(
      '--ordering <value>',
      'of the groups of targets and workers: none, key as for a projection, or stream (default: none)',
    )
    .option('--express', 'storage_class express, for publishes of up to about 4 KB')
    .option(
      '--auto-express <value>',
      'express storage while in use: true for queues, all for streams too, or false (default: true)',
    )
    .option('--no-auto-express', 'the same as --auto-express false')
    .option(...about('push-memory', 'MB', 'of the push function'))
    .option('--provisioned', 'the table has provisioned capacity, 70% used')
    .option('--dashboard', 'the stage has the CloudWatch dashboard');
}

export function addCost(program: Command, context: Context): void {
  withFeatures(withTraffic(program.command('cost')))
    .description('estimate the monthly AWS bill of a workload')
    .addHelpText(
      'after',
      examples(
        'cost --messages-per-second 100 --size 1KiB --batch 10',
        'cost --messages-per-second 2 --batch 1 --streams 30 --queue --push --readers 1 --retries 1%',
        'cost --messages-per-second 5000 --batch 500 --partitions 4 --workers 2 --ordering key',
      ),
    )
    .action(async (_, command: Command) => {
      const { parseWorkload } = await import('../cost/workload.ts');
      const parsed = parseWorkload(flagsOf(command));
      if (parsed.kind === 'reject') throw new UsageError(parsed.reason);
      const { runCost } = await import('../cost/cost.ts');
      runCost({ workload: parsed.workload, json: context.options.json === true }, context.host);
    });
}
