/** Renders an operation's example as a curl command. */
import type { CodeSample } from './api-document.ts';
import type { Operation } from './operation.ts';
import { pathKey, SHARED_PARAMETERS } from './parameters.ts';

/** The default address. The reference page substitutes its own origin. */
export const SAMPLE_ORIGIN = 'http://127.0.0.1:4600';

export function examplePath(path: string): string {
  return path.replaceAll(/:(\w+)/g, (_, name) => String(SHARED_PARAMETERS[pathKey(name)]?.example));
}

export function curlSample(method: string, path: string, { example }: Operation): CodeSample {
  const { query, contentType, body } = example;
  const url = `${SAMPLE_ORIGIN}${examplePath(path)}${query === undefined ? '' : `?${query}`}`;
  // curl defaults to POST with a body and GET without.
  const isDefault = method === (body === undefined ? 'GET' : 'POST');
  const lines = [
    `curl ${isDefault ? '' : `-X ${method} `}${quoted(url)}`,
    ...(contentType === undefined ? [] : [`  -H ${quoted(`content-type: ${contentType}`)}`]),
    ...(body === undefined ? [] : [`  -d ${quoted(body)}`]),
  ];
  return { lang: 'Shell', label: 'curl', source: lines.join(' \\\n') };
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
