/** Parses sizes such as `4096`, `500MB` and `1.5 GiB` (SPEC IN26). */

const SIZE = /^([0-9]+(?:\.[0-9]+)?) ?(?:([kmgt])(i)?)?b?$/;

/** Rounds to whole bytes. Undefined if the text is no size. */
export function parseByteSize(text: string): number | undefined {
  const [, count, prefix = '', binary] = SIZE.exec(text.toLowerCase()) ?? [];
  if (count === undefined) return undefined;
  return Math.round(Number(count) * (binary ? 1024 : 1000) ** ' kmgt'.indexOf(prefix));
}
