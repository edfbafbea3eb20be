/** The help, error output and exit codes that every command shares. */

import { Command, type CommanderError } from 'commander';
import { printableLines } from '../../core/quote.ts';
import { VERSION } from '../../core/version.ts';

export const EXIT = { failed: 1, usage: 2, notFound: 3, unavailable: 4, denied: 5 };

/** Throws a `CommanderError` instead of exiting. */
export function createRootCommand(output: Pick<NodeJS.Process, 'stdout' | 'stderr'>): Command {
  return new Command('varve')
    .version(VERSION)
    .configureHelp({ showGlobalOptions: true })
    .configureOutput({
      writeOut: (text) => output.stdout.write(text),
      writeErr: (text) => output.stderr.write(printableLines(text)),
    })
    .showHelpAfterError('Add --help for usage and examples.')
    .exitOverride();
}

/** Commander also throws after it has printed the help or the version. */
export function exitCodeOfParser({ exitCode }: CommanderError): number {
  return exitCode === 0 ? 0 : EXIT.usage;
}
