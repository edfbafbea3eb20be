/**
 * Marks the message headers that arrived as HTTP headers, whose names match in any letter case (SPEC IN2). The mark is
 * whitespace between the name and the colon in the stored JSON, so every JSON parser reads the same headers as without
 * it (FORMAT.md). A raw tab cannot occur inside a JSON string, so a substring search is exact.
 */

const TAB = 0x09;
const SINGLE = '\t:';
/** The request applied the header to several messages. */
const SHARED = '\t\t:';

const decoder = new TextDecoder();

/** One field of a headers object. `name` must be in lower case. */
export function markedField(name: string, value: string, isShared: boolean): string {
  return `${JSON.stringify(name)}${isShared ? SHARED : SINGLE}${JSON.stringify(value)}`;
}

/** Returns the text of stored headers if any of them is marked. */
export function markedText(headers: Uint8Array): string | undefined {
  const text = headers.includes(TAB) ? decoder.decode(headers) : '';
  return text.includes(SINGLE) ? text : undefined;
}

export function withoutMarks(text: string): string {
  return text.replace(/\t\t?:/g, ':');
}

/** The name under which `headers` stores the header that a setting, binding or filter calls `name`. */
export function storedName(headers: string, name: string): string {
  const lower = name.toLowerCase();
  if (lower === name || !headers.includes(SINGLE)) return name;
  return headers.includes(`"${lower}"${SINGLE}`) || isShared(headers, lower) ? lower : name;
}

export function isShared(headers: string, name: string): boolean {
  return headers.includes(`"${name}"${SHARED}`);
}

export const TRACE_HEADERS = ['traceparent', 'tracestate'] as const;

/** The trace headers that the message got from its request or event, as opposed to its own (SPEC IN21). */
export function addedTraceHeaders(headers: string): readonly string[] {
  return TRACE_HEADERS.filter((name) => headers.includes(`"${name}"${SINGLE}`));
}
