/** Reads commands from the manual, so that a test runs what a reader would paste. */
import { readFileSync } from 'node:fs';

export function guideBlock(page: string, title: string): string {
  const [, rest] = readFileSync(page, 'utf8').split(`\`\`\`sh title="${title}"`);
  if (rest === undefined) throw new Error(`${page} has no block with the title ${title}`);
  return rest.slice(0, rest.indexOf('```')).trim();
}
