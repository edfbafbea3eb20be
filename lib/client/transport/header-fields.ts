/** Normalizes request headers as `Headers` does. Node loads all of its `fetch` for that class, so a plain object avoids it. */

export function headerFields(headers: RequestInit['headers'] = {}): Record<string, string> {
  if (Symbol.iterator in headers) return Object.fromEntries(new Headers(headers));
  const fields = new Map<string, string>();
  for (const [spelled, value] of Object.entries(headers)) {
    const name = spelled.toLowerCase();
    const text = String(value).replace(/^[\t\n\r ]+|[\t\n\r ]+$/g, '');
    fields.set(name, fields.has(name) ? `${fields.get(name)}, ${text}` : text);
  }
  return Object.fromEntries(fields);
}
