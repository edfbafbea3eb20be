/** Shows a diagnosis. */
import type { VNode } from 'preact';
import { commandLine } from '../../reports/command-line.ts';
import type { Finding, Remedy } from '../../reports/diagnosis.ts';
import { NoticeText } from '../shared/key-link.tsx';
import { Badge } from '../shared/layout.tsx';
import { currentPath, href } from '../shared/location.ts';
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

/** The page that shows what the command would list. */
function pageOf(command: Remedy['command']): string | undefined {
  const [name = '', group = ''] = command?.names ?? [];
  switch (command?.action) {
    case 'queues dead':
      return href(['queues', name]);
    case 'queues get':
      return href(['queues', name, 'messages']);
    case 'groups dead':
      return href(['streams', name, 'groups', group]);
    case 'exchanges dead':
      return href(['exchanges', name]);
    default:
      return undefined;
  }
}

function RemedyText({ text, command }: Remedy): VNode {
  if (command === undefined) return <>{text}.</>;
  const page = pageOf(command);
  return (
    <>
      {text}:{' '}
      {page ? (
        <a href={page}>{command.names.join(' / ')}</a>
      ) : (
        <code>{commandLine(command, ['--url', BASE_URL])}</code>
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
  const here = href(currentPath().slice(0, 2));
  const shown = remedies.filter(({ command }) => pageOf(command) !== here);
  if (shown.length === 0) return null;
  return (
    <div class="remedies">
      <strong>{title}</strong>
      <ul>
        {shown.map((remedy) => (
          <li key={JSON.stringify(remedy)}>
            <RemedyText {...remedy} />
          </li>
        ))}
      </ul>
    </div>
  );
}
