/** The parts of `varve status` on held storage and a full disk (SPEC T44, FD31). */
import type { DiskState, RetentionExcess } from '../../client/connect.ts';
import { printable } from '../../core/quote.ts';
import { commandLine } from '../../health/command-line.ts';
import type { Finding } from '../../health/diagnosis.ts';
import { diagnoseDisk } from '../../health/storage.ts';
import { bytes } from '../../health/units.ts';
import { serviceFlags } from '../shared/advice.ts';
import type { Context } from '../shared/context.ts';

export interface RemedyJson {
  readonly text: string;
  readonly command?: string;
  readonly removes_messages: boolean;
}

interface StoredSize {
  readonly name: string;
  readonly bytes: number;
}

const LARGEST_MAX = 3;

/** The fields that an excess adds to a row of `work`. */
export function excessFields(
  context: Context,
  excess: RetentionExcess | undefined,
  findings: readonly Finding[],
): { readonly retention_excess: RetentionExcess; readonly remedies: RemedyJson[] } | undefined {
  return excess && { retention_excess: excess, remedies: remediesOf(context, findings) };
}

function remediesOf(context: Context, findings: readonly Finding[]): RemedyJson[] {
  return findings
    .flatMap(({ remedies = [] }) => remedies)
    .map(({ text, command, removesMessages = false }) => ({
      text,
      ...(command && { command: commandLine(command, serviceFlags(context)) }),
      removes_messages: removesMessages,
    }));
}

export function remedyLines(remedies: readonly RemedyJson[] = []): string {
  const section = (title: string, removes: boolean): string[] => {
    const lines = remedies
      .filter((remedy) => remedy.removes_messages === removes)
      .flatMap(({ text, command }) =>
        command ? [`  - ${text}:`, `      ${command}`] : [`  - ${text}.`],
      );
    return lines.length > 0 ? [`  ${title}`, ...lines] : [];
  };
  const lines = [
    ...section('Without losing a message:', false),
    ...section('By removing messages:', true),
  ];
  return lines.map((line) => `${printable(line)}\n`).join('');
}

export function diskLines(
  context: Context,
  disk: DiskState | undefined,
  sizes: readonly StoredSize[],
): string {
  if (disk === undefined) return '';
  const finding = diagnoseDisk(disk);
  const remedies = remedyLines(remediesOf(context, [finding]));
  return `\n${finding.advice}\n${largestLine(sizes)}${remedies}`;
}

function largestLine(sizes: readonly StoredSize[]): string {
  const largest = sizes
    .filter((size) => size.bytes > 0)
    .sort((one, other) => other.bytes - one.bytes)
    .slice(0, LARGEST_MAX)
    .map((size) => `${size.name} (${bytes(size.bytes)})`);
  return largest.length > 0 ? `${printable(`  The largest: ${largest.join(', ')}`)}\n` : '';
}
