/** Writes the command for a POSIX shell that applies what a rollback has kept back (SPEC CDK3). */

import { printable, shellWord } from '../../core/quote.ts';
import { type Fields, POLICY_SECTIONS } from './definitions.ts';

/** An entry of which a rollback leaves some settings as they are. */
export interface KeptEntry {
  readonly section: string;
  /** Names the resource, and has the values that were not applied. */
  readonly entry: Fields;
  /** The settings that stay, and `push` for a target that was not deleted. */
  readonly fields: readonly string[];
}

/** Sets only the kept fields, so that later changes of others stay. A policy can only be replaced as a whole. */
export function commandFor({ section, entry, fields }: KeptEntry, url: string): string {
  const varve = `varve --url ${shellWord(url)}`;
  if (POLICY_SECTIONS.includes(section))
    return `printf %s ${shellWord(JSON.stringify({ [section]: [entry] }))} | ${varve} apply -f -`;
  const flags = fields
    .filter((field) => field !== 'push')
    .map((field) => `--set ${field}=${shellWord(settingText(entry[field]))}`);
  if (entry['super_stream']) flags.push('--super-stream');
  const update = [varve, section.replace('_', '-'), 'update', ...flags, ...namesOf(entry)].join(
    ' ',
  );
  // Only a queue keeps its target.
  return fields.includes('push')
    ? `${update} && ${varve} push delete --queue=${shellWord(entry['name'])}`
    : update;
}

function namesOf({ stream, super_stream: superStream, name }: Fields): string[] {
  const names = [stream ?? superStream ?? [], name].flat().map(String);
  const separator = names.some((one) => one.startsWith('-')) ? ['--'] : [];
  return [...separator, ...names.map(shellWord)];
}

/** `--set` reads JSON, and takes anything else as text. Null resets a setting. */
function settingText(value: unknown): string {
  const isText = typeof value === 'string' && value === printable(value) && !isJson(value);
  return isText ? value : JSON.stringify(value ?? null);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
