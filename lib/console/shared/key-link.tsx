/** Keys as links, alone and within a notice. A key only ever becomes a text node and a query parameter. */
import type { VNode } from 'preact';
import { useContext } from 'preact/hooks';
import { keyText } from '../../reports/units.ts';
import { keyFilter, noticeParts } from './format.ts';
import { href } from './location.ts';
import { Scope } from './scope.ts';

const SHOWN_CHARS_MAX = 200;

function shortened(key: string): string {
  return key.length > SHOWN_CHARS_MAX ? `${key.slice(0, SHOWN_CHARS_MAX)}…` : key;
}

export function historyLink(stream: string, key: string): string {
  return href(['streams', stream], { from: 'first', filter: keyFilter(key) });
}

/** Leads to the key's view in the current queue or group, or else to its messages in `stream`. */
export function KeyLink({
  stream,
  value,
  text = shortened(value ?? '–'),
}: {
  stream?: string | undefined;
  value: string | null | undefined;
  text?: string;
}): VNode {
  const { path } = useContext(Scope);
  // A browser would hide outer spaces, so such a key is quoted.
  if (value && path)
    return (
      <a href={href(path, { key: value })} title={value}>
        {text === text.trim() ? text : keyText(text)}
      </a>
    );
  if (value && stream !== undefined)
    return (
      <a href={historyLink(stream, value)} title={value}>
        {text}
      </a>
    );
  return <span>{text}</span>;
}

/** Wording that is shared with the commands, with local times, and with links for the `keys` that it quotes. */
export function NoticeText({
  text,
  keys,
}: {
  text: string;
  keys?: readonly (string | null | undefined)[] | undefined;
}): VNode {
  return (
    <>
      {noticeParts(text, keys).map((part, at) =>
        at % 2 === 1 ? <KeyLink key={at} value={JSON.parse(part)} text={part} /> : part,
      )}
    </>
  );
}
