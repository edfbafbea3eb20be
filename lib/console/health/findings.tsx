/** Shows a diagnosis. */
import type { VNode } from 'preact';
import type { Finding } from '../../health/diagnosis.ts';
import { Badge } from '../shared/layout.tsx';

export function Findings({ findings }: { findings: readonly Finding[] }): VNode {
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
