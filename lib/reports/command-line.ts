/** Suggested `varve` commands, which a shell must pass on intact. */
import { shellWord } from '../core/quote.ts';

export interface CommandWords {
  /** Such as `groups retry`. */
  readonly action: string;
  readonly names: readonly string[];
  readonly flags?: readonly string[];
}

/** `serviceFlags` make the command reach the same service. */
export function commandLine(
  { action, names, flags = [] }: CommandWords,
  serviceFlags: readonly string[],
): string {
  const options = [...flags, ...serviceFlags];
  const needsSeparator = names.some((name) => name.startsWith('-'));
  const words = needsSeparator ? [...options, '--', ...names] : [...names, ...options];
  return `varve ${action} ${words.map(shellWord).join(' ')}`;
}
