/** Shows a diagnosis. */
import type { VNode } from 'preact';
import { commandLine } from '../../reports/command-line.ts';
import type { Finding, Remedy } from '../../reports/diagnosis.ts';
import { NoticeText } from '../shared/key-link.tsx';
import { Badge } from '../shared/layout.tsx';
import { useConnected } from '../shared/polling.ts';
import { BASE_URL } from '../shared/session.ts';

export function Findings({ findings }: { findings: readonly Finding[] }): VNode {
  if (!useConnected()) return <Badge>not checked</Badge>;
  if (findings.length === 0) return <Badge tone="good">healthy</Badge>;
  return (
    <span class="row">
      {findings.map(({ tone, text }) => (
        <Badge key={text} tone={tone}>
          {text}
        </Badge>
      ))}
    </span>
  );
}

/** The causes and fixes, which are too long for a badge. The pages show the errors of retries, and so omit the command for them. */
export function Advice({ findings }: { findings: readonly Finding[] }): VNode {
  return (
    <>
      {findings.map(
        ({ tone, advice, remedies, keys, isRetrying }) =>
          advice &&
          !isRetrying &&
          (remedies ? (
            <div key={advice} class={`notice advice ${tone}`}>
              <NoticeText text={advice} keys={keys} />.
              <Remedies
                title="Without losing a message"
                remedies={remedies.filter((one) => !one.removesMessages)}
              />
              <Remedies
                title="By removing messages"
                remedies={remedies.filter((one) => one.removesMessages)}
              />
            </div>
          ) : (
            <p key={advice} class={`notice advice ${tone}`}>
              <NoticeText text={advice} keys={keys} />.
            </p>
          )),
      )}
    </>
  );
}

function Remedies({
  title,
  remedies,
}: {
  title: string;
  remedies: readonly Remedy[];
}): VNode | null {
  if (remedies.length === 0) return null;
  return (
    <div class="remedies">
      <strong>{title}</strong>
      <ul>
        {remedies.map(({ text, command }) => (
          <li key={text}>
            {text}
            {command ? ': ' : '.'}
            {command && <code>{commandLine(command, ['--url', BASE_URL])}</code>}
          </li>
        ))}
      </ul>
    </div>
  );
}
