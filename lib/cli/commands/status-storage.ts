/** The parts of `varve status` on held storage and a full disk (SPEC T44, FD31, FD33). */
import type { DiskState, QueueInfo, RetentionExcess, StreamInfo } from '../../client/connect.ts';
import { printable } from '../../core/quote.ts';
import { commandLine } from '../../reports/command-line.ts';
import type { Finding } from '../../reports/diagnosis.ts';
import { diagnoseDisk, diagnoseLargest } from '../../reports/full-disk.ts';
import { serviceFlags } from '../shared/advice.ts';
import type { Context } from '../shared/context.ts';

export interface RemedyJson {
  readonly text: string;
  readonly command?: string;
  readonly removes_messages: boolean;
}

/** The fields that an excess adds to a row of `work`. */
export function excessFields(
  context: Context,
  excess: RetentionExcess | undefined,
  findings: readonly Finding[],
): { readonly retention_excess: RetentionExcess; readonly remedies: RemedyJson[] } | undefined {
  return excess && { retention_excess: excess, remedies: remediesOf(context, findings) };
}

export function remediesOf(context: Context, findings: readonly Finding[]): RemedyJson[] {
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

export async function diskLines(
  context: Context,
  disk: DiskState | undefined,
  resources: readonly (StreamInfo | QueueInfo)[],
): Promise<string> {
  if (disk === undefined) return '';
  const findings = [diagnoseDisk(disk), ...(await diagnoseLargest(context.client, resources))];
  return findings
    .map((one) => `\n${printable(one.advice ?? '')}\n${remedyLines(remediesOf(context, [one]))}`)
    .join('');
}
