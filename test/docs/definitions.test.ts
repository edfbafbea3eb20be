/** The definitions that the manual and the examples show get no warning, in YAML, TypeScript, curl or a command. */
import * as ts from 'typescript/ast';
import { API, ScriptKind } from 'typescript/sync';
import { afterAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { apiNames } from '../../lib/client/shared/options.ts';
import { SECTIONS } from '../../lib/core/policies/definitions.ts';
import { parsePlain } from '../../lib/core/policies/plain-document.ts';
import type { Sections } from '../../lib/deploy/cdk/definitions.ts';
import { settingNotes } from '../../lib/deploy/cdk/setting-notes.ts';
import { asFields } from '../../lib/wire/fields.ts';
import { filesAtTop, filesBelow } from '../tidy/source-files.ts';

interface Source {
  readonly path: string;
  readonly text: string;
}

/** Stands for a value that a program computes. */
const COMPUTED = 'computed';

const compiler = new API();
afterAll(() => compiler.close());

const pages: Source[] = [
  ...filesAtTop(['.md']),
  ...['docs', 'infra', 'examples'].flatMap((folder) => filesBelow(folder, ['.md'])),
].filter(({ path, text }) => !/CHANGELOG|internals/.test(path) && !text.includes('<!-- Generated'));

function codeIn(languages: string, extensions: readonly string[]): Source[] {
  const block = new RegExp(`^ *\`\`\`(?:${languages})\\b.*\\n([\\s\\S]*?)^ *\`\`\``, 'gm');
  const blocks = pages.flatMap(({ path, text }) =>
    Array.from(text.matchAll(block), ([, code = '']) => ({ path, text: code })),
  );
  return [...blocks, ...filesBelow('examples', extensions)];
}

/** A resource that is no queue is checked as a group, which accepts the same settings without asking for a backoff. */
function entryOf(kind: string, settings: object): Sections {
  const section = ['queues', 'streams', 'policies'].includes(kind) ? kind : 'groups';
  return { [section]: [{ name: 'example', ...apiNames(settings) }] };
}

function inYaml({ text }: Source): Sections[] {
  const document = asFields(parse(text, { logLevel: 'silent' }));
  return SECTIONS.some((section) => section in document) ? [document as Sections] : [];
}

function literalOf(node: ts.Node): unknown {
  if (ts.isStringLiteralLikeNode(node)) return node.text;
  if (ts.isNumericLiteral(node)) return Number(node.text);
  if (ts.isArrayLiteralExpression(node)) return node.elements.map(literalOf);
  if (!ts.isObjectLiteralExpression(node))
    return node.kind === ts.SyntaxKind.TrueKeyword || COMPUTED;
  return Object.fromEntries(
    node.properties
      .filter(ts.isPropertyAssignment)
      .map(({ name, initializer }) => [name.getText().replaceAll("'", ''), literalOf(initializer)]),
  );
}

function inTypeScript({ path, text }: Source): Sections[] {
  const found: Sections[] = [];
  const visit = (node: ts.Node): void => {
    const [, receiver] = /^(.*)\.(?:declare|update|create)\(\s*\{/s.exec(node.getText()) ?? [];
    if (ts.isCallExpression(node) && receiver && node.arguments[0]) {
      const origin = /^\w+$/.test(receiver)
        ? new RegExp(`\\b${receiver} = .*`).exec(text)?.[0]
        : receiver;
      const kind = origin?.match(/\b(?:queue|stream|group)(?=\()/g)?.at(-1);
      found.push(entryOf(`${kind}s`, asFields(literalOf(node.arguments[0]))));
    }
    const fields = ts.isObjectLiteralExpression(node) ? asFields(literalOf(node)) : {};
    if (SECTIONS.some((section) => Array.isArray(fields[section]))) found.push(fields as Sections);
    node.forEachChild(visit);
  };
  using parsed = compiler.createSourceFile(path, text, { scriptKind: ScriptKind.TS });
  visit(parsed.sourceFile);
  return found;
}

function inCurl({ text }: Source): Sections[] {
  const call = /-X (?:PUT|PATCH) \S*\/([\w-]+)\/[^/\s]+(?:\\\n|[^'\n])*?'(\{[^']*)'/g;
  return Array.from(text.matchAll(call), ([, kind = '', body = '']) =>
    entryOf(kind, JSON.parse(body)),
  );
}

function inCommands({ text }: Source): Sections[] {
  const command = /varve (streams|queues|groups) (?:create|update) ([^`\n]*)/g;
  return Array.from(text.matchAll(command), ([, kind = '', rest = '']) => {
    const flags = Array.from(rest.matchAll(/--([\w-]+) (\S+)/g), ([, flag = '', value = '']) => [
      flag.replaceAll('-', '_'),
      flag === 'backoff' ? { base: value, cap: value } : Number(value) || value,
    ]);
    return entryOf(kind, Object.fromEntries(flags));
  });
}

test.for([
  ['YAML', codeIn('ya?ml', ['.yaml']), inYaml],
  ['TypeScript', codeIn('ts|typescript|js', ['.ts']), inTypeScript],
  ['curl', pages, inCurl],
  ['commands', pages, inCommands],
] as const)('IN29: no definition in %s gets a warning', ([_, sources, definitionsIn]) => {
  const shown = sources.flatMap((source) =>
    definitionsIn(source).map((sections) => ({ path: source.path, sections })),
  );
  const notes = shown.flatMap(({ path, sections }) =>
    settingNotes(sections, (value) => value === COMPUTED).map((note) => `${path}: ${note}`),
  );
  // The warnings about a queue's retries need valid settings.
  const unread = shown.filter(
    ({ sections: { queues } }) =>
      !JSON.stringify(queues ?? []).includes(COMPUTED) && !parsePlain({ queues }),
  );

  expect(shown).not.toEqual([]);
  expect(unread).toEqual([]);
  expect(notes).toEqual([]);
});
