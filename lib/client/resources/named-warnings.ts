/** Says which resource a warning is about, where a repeated declaration would not show it again (SPEC T56). */
import { type Warn, warningsOf } from '../shared/options.ts';

const NOUNS: Readonly<Record<string, string>> = {
  streams: 'stream',
  'super-streams': 'super stream',
  queues: 'queue',
  groups: 'group',
  policies: 'policy',
  'operator-policies': 'operator policy',
};
const RESOURCE = new RegExp(`(?:^|/)(${Object.keys(NOUNS).join('|')})/([^/]+)`, 'g');

/** The path of an import has no resource, and its warnings name their entries. */
export function reportNamedWarnings(response: unknown, path: string, warn: Warn | undefined): void {
  for (const { code, message } of warningsOf(response)) {
    const subject = code === 'ambiguous_unit' && subjectOf(path);
    warn?.(subject ? `${subject}: ${message}` : String(message));
  }
}

/** Such as `stream "orders", group "billing"`. */
function subjectOf(path: string): string {
  return Array.from(
    path.matchAll(RESOURCE),
    ([, section = '', name = '']) =>
      `${NOUNS[section]} ${JSON.stringify(decodeURIComponent(name))}`,
  ).join(', ');
}
