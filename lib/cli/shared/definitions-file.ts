/** Converts a JSON or YAML file of definitions to the body of an import. */
import type * as Yaml from 'yaml';
import { REQUEST_BYTES_MAX } from '../../wire/request-limits.ts';
import { UsageError } from './arguments.ts';

const TOO_LARGE = `the definitions exceed the ${REQUEST_BYTES_MAX / 2 ** 20} MiB of an import, as JSON with aliases expanded; split the file`;

export async function definitionsJson(bytes: Buffer, file: string): Promise<string> {
  try {
    // PowerShell redirects output as UTF-16.
    const encoding = bytes[0] === 0xff ? 'utf-16le' : 'utf-8';
    const text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
    const json = /^\s*\{\s*["}]/.test(text) ? text : fromYaml(await import('yaml'), text);
    if (Buffer.byteLength(json) > REQUEST_BYTES_MAX) throw new Error(TOO_LARGE);
    return json;
  } catch (error) {
    throw new UsageError(`${file}: ${Object(error).message.split(':\n')[0]}`, { cause: error });
  }
}

function fromYaml(yaml: typeof Yaml, text: string): string {
  const document = yaml.parseDocument(text, { merge: true });
  const [error] = document.errors;
  if (error) throw error;
  inlineAliases(yaml, document.contents);
  return JSON.stringify(document.toJS());
}

/**
 * Replaces each alias by its node, and measures the result without expanding it. The library would limit the number
 * of aliases instead, and search the document for each.
 */
function inlineAliases(
  { isAlias, isNode, isPair, isCollection }: typeof Yaml,
  root: unknown,
): void {
  const anchors = new Map<string, { readonly node: unknown; size?: number }>();
  let size = 0;
  const resolve = ({ source }: Yaml.Alias): unknown => {
    const anchor = anchors.get(source);
    if (anchor?.size === undefined)
      throw new Error(`the alias *${source} must come after the whole value of its anchor`);
    size += anchor.size;
    // Leaves room for merged keys that are overridden. The exact size is checked afterwards.
    if (size > 2 * REQUEST_BYTES_MAX) throw new Error(TOO_LARGE);
    return anchor.node;
  };
  const inline = (node: unknown): unknown => {
    if (isAlias(node)) return resolve(node);
    if (isPair(node)) [node.key, node.value] = [inline(node.key), inline(node.value)];
    if (!isNode(node)) return node;
    const [start, anchor]: [number, { node: unknown; size?: number }] = [size, { node }];
    if (node.anchor) anchors.set(node.anchor, anchor);
    size += isCollection(node) ? 3 : String(node).length + 1;
    if (isCollection(node)) node.items = node.items.map(inline);
    anchor.size = size - start;
    return node;
  };
  inline(root);
}
