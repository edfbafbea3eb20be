/** A message's key, which links to all of its messages in a stream. */
import type { VNode } from 'preact';
import { keyFilter } from './format.ts';
import { href } from './location.ts';

const SHOWN_CHARS_MAX = 200;

/** A queue keeps no history, so its keys have no `stream`. */
export function KeyLink({
  stream,
  value,
}: {
  stream: string | undefined;
  value: string | null | undefined;
}): VNode {
  const text = value?.slice(0, SHOWN_CHARS_MAX) ?? '–';
  if (stream === undefined || !value) return <span>{text}</span>;
  return (
    <a href={href(['streams', stream], { from: 'first', filter: keyFilter(value) })}>{text}</a>
  );
}
