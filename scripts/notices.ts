/** Writes the licences that must accompany a bundle: Varve's own, and those of the packages in it. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Metafile } from 'esbuild';

const ROOT = join(import.meta.dirname, '..');
const read = (...names: string[]): string => readFileSync(join(ROOT, ...names), 'utf8').trim();

/** `embedded` names packages that a plugin put into the bundle, which the metafile does not list. */
export function writeNotices(
  outdir: string,
  { inputs }: Metafile,
  embedded: readonly string[] = [],
): void {
  const folders = [
    ...Object.keys(inputs),
    ...embedded.map((name) => `node_modules/${name}`),
  ].flatMap((input) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input)?.[0] ?? []);
  const notices = ['.', ...new Set(folders.sort())].map(noticeOf);
  const sections = [...Map.groupBy(notices, ({ text }) => text)].map(
    ([text, packages]) => `${packages.map(({ title }) => title).join('\n')}\n\n${text}\n`,
  );
  writeFileSync(join(outdir, 'NOTICES.txt'), sections.join(`\n${'='.repeat(80)}\n`));
}

function noticeOf(folder: string): { title: string; text: string } {
  const { name, version, license } = JSON.parse(read(folder, 'package.json'));
  const texts = readdirSync(join(ROOT, folder))
    .filter((file) => /^(?:licen[cs]e|notice|copying|copyright)/i.test(file))
    .sort()
    .map((file) => read(folder, file));
  // Some packages of the AWS SDK only name their licence.
  if (texts.length === 0 && license !== 'Apache-2.0')
    throw new Error(`${name} has no licence file, so it cannot be bundled`);
  return {
    title: `${name} ${version} (${license})`,
    text: texts.join('\n\n') || 'The text of the Apache License 2.0 is at the top of this file.',
  };
}
