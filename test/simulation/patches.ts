/** Patches the program's source at load time, to shrink its limits or to remove a safeguard for a mutation. */

import { readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';

export interface Patch {
  /** Relative to the repository root. */
  readonly file: string;
  /** Must occur exactly once. Line breaks, trailing commas and comments between its tokens may differ. */
  readonly find: string;
  readonly replace: string;
}

const ROOT = new URL('../../', import.meta.url);

export function applyPatch(source: string, { file, find, replace }: Patch): string {
  const pattern = source.includes(find) ? find : formatInsensitive(find);
  const count = source.split(pattern).length - 1;
  if (count !== 1) throw new Error(`${file} has ${count} times: ${find}`);
  return source.replace(pattern, () => replace);
}

function formatInsensitive(find: string): RegExp {
  const gap = String.raw`(?:\s|//.*\n|/\*(?:[^*]|\*(?!/))*\*/)*`;
  const tokens = find.replace(/,(?=\s*[)\]}])/g, '').match(/\w+|\S/g) ?? [];
  const parts = tokens.map(
    (token) => (')]}'.includes(token) ? `(?:,${gap})?` : '') + RegExp.escape(token),
  );
  return new RegExp(parts.join(gap));
}

/** Call before importing the program. Throws if a patch is stale, even if its file is never loaded. */
export function registerPatches(patches: readonly Patch[]): void {
  const byUrl = Map.groupBy(patches, ({ file }) => new URL(file, ROOT).href);
  const patched = new Map(
    [...byUrl].map(([url, ofFile]) => [
      url,
      ofFile.reduce(applyPatch, readFileSync(new URL(url), 'utf8')),
    ]),
  );
  registerHooks({
    load(url, context, nextLoad) {
      const loaded = nextLoad(url, context);
      return patched.has(url) ? { ...loaded, source: patched.get(url) } : loaded;
    },
  });
}
