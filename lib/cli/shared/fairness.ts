/** The flags of fair delivery, which groups and queues share (SPEC K1, K10). */

import type { Command } from 'commander';
import { UsageError } from '../../core/usage-error.ts';
import { asFields } from '../../wire/fields.ts';
import { countPerPeriod, integer } from './arguments.ts';

interface RateFlags {
  readonly ratePerKey?: ReturnType<typeof countPerPeriod>;
  readonly burstPerKey?: number;
}

export function withFairness(command: Command): Command {
  return command
    .option('--fairness <kind>', 'none, or key to let the keys of messages take turns')
    .option(
      '--max-in-flight-per-key <count>',
      'unsettled messages per key; turns fairness on',
      integer,
    )
    .option(
      '--rate-per-key <messages/period>',
      'deliveries per key, such as 2/s or 100/1m; turns fairness on; remove it with --set rate_per_key=null',
      countPerPeriod,
    )
    .option(
      '--burst-per-key <count>',
      'messages that an idle key can get at once under its rate (default: 1)',
      integer,
    );
}

/** Replaces the two flags by the setting, and keeps the fields of the `current` rate that neither sets. */
export async function withRateSetting<Flags extends RateFlags>(
  { ratePerKey: rate, burstPerKey: burst, ...flags }: Flags,
  current?: () => Promise<unknown>,
): Promise<Omit<Flags, keyof RateFlags>> {
  if (rate === undefined && burst === undefined) return flags;
  const kept = asFields(await current?.());
  if (rate === undefined && kept['messages'] === undefined)
    throw new UsageError('--burst-per-key needs a rate; add one, such as --rate-per-key 2/s');
  const ratePerKey = {
    messages: rate?.count ?? kept['messages'],
    per: rate?.per ?? kept['per'],
    burst: burst ?? kept['burst'],
  };
  return { ratePerKey, ...flags };
}
