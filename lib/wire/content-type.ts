/** What a content type says about the text of its body. */

/** Whether bodies of this type are JSON text: `application/json` and every `…+json`. */
export function isJsonType(contentType: string): boolean {
  if (contentType === 'application/json') return true;
  if (contentType === 'text/plain; charset=utf-8' || contentType === 'application/octet-stream')
    return false;
  const essence = contentType.split(';', 1)[0]?.trim().toLowerCase() ?? '';
  return essence === 'application/json' || essence.endsWith('+json');
}

/** JSON has no charset (RFC 8259, section 11). */
export function charsetOf(contentType: string): string | undefined {
  return isJsonType(contentType) ? undefined : /; *charset="?([\w.:-]+)/i.exec(contentType)?.[1];
}
