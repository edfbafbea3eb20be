/** The warning that depends on what a command does not send to the service (SPEC T38). */
import type { Command } from 'commander';
import { DELAY_MS_MAX } from '../../core/delayed/delay.ts';
import { durationType } from '../../core/values/field-table.ts';
import { unitWarning } from '../../core/warnings/entry-warnings.ts';
import type { Context } from './context.ts';

const DELAY = {
  type: durationType({ min: 0, max: DELAY_MS_MAX }, { isDelay: true }),
  description: '',
};

/** For `--delay`, which the service gets only as milliseconds. */
export function withDelayWarning(command: Command, context: Context): Command {
  return command.on('option:delay', (value: string) => {
    const warning = unitWarning({ field: 'delay', row: DELAY, value });
    if (warning) context.printWarning(warning);
  });
}
