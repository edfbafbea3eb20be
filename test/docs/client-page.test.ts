/** Renders the client's public declarations as docs/reference/client.md. */
import { globSync } from 'node:fs';
import * as ts from 'typescript/ast';
import { API, SymbolFlags } from 'typescript/sync';
import { expect, test } from 'vitest';

const ENTRIES = {
  'varve/client': 'lib/client/connect.ts',
  'varve/client/lambda': 'lib/client/lambda.ts',
  'varve/client/aws': 'lib/client/aws.ts',
  'varve/testing': 'lib/testing/testing.ts',
  'varve/server': 'lib/testing/start-server.ts',
};
/** These have methods, but an application only passes them in. */
const OPTIONS = ['DateLike', 'SigningDefaults', 'Timer'];

/** Applications construct only errors. */
const isPublic = (member) =>
  ts.isConstructorDeclaration(member)
    ? /extends Error/.test(member.parent.heritageClauses?.[0].getText())
    : member.name &&
      !ts.isPrivateIdentifier(member.name) &&
      !(ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Protected);

/** The source of a declaration with its comment, up to its implementation. */
function signature(node) {
  const { text } = node.getSourceFile();
  const start = node.getStart(undefined, true);
  if (ts.isClassDeclaration(node)) {
    const isOverloaded = (member) =>
      node.members.some((other) => !other.body && other.name?.text === member.name?.text);
    const members = node.members
      .filter((member) => isPublic(member) && !(member.body && isOverloaded(member)))
      .map((member) => `  ${signature(member)}\n`);
    return `${text.slice(start, node.members.pos)}\n${members.join('')}}`;
  }
  return node.body ? `${text.slice(start, node.body.pos)};` : text.slice(start, node.end);
}

function clientPage() {
  using api = new API();
  const program = api.createProgram(
    [...globSync('lib/{client,wire}/**/*.ts'), ...Object.values(ENTRIES)],
    { noLib: true, noResolve: true, types: [] },
  );
  const { checker } = program.getProject();
  const declarationOf = (symbol) =>
    (symbol?.flags & SymbolFlags.Alias
      ? checker.getAliasedSymbol(symbol)
      : symbol
    )?.declarations[0]?.resolve();

  function usedBy(node, found = new Set()) {
    if (ts.isBlock(node) || (ts.isClassElement(node) && !isPublic(node))) return found;
    const name = ts.isExpressionWithTypeArguments(node) ? node.expression : node.typeName;
    const declaration = name && declarationOf(checker.getSymbolAtLocation(name));
    if (declaration && ts.isSourceFile(declaration.parent)) found.add(declaration);
    node.forEachChild((child) => {
      usedBy(child, found);
    });
    return found;
  }

  const exported = Object.entries(ENTRIES).flatMap(([entry, path]) =>
    checker
      .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)))
      .map((symbol) => [declarationOf(symbol), entry]),
  );
  const entries = new Map(exported);
  const all = new Set(entries.keys());
  for (const node of all) usedBy(node, all);

  const nodes = [...all].sort((a, b) => a.name.text.localeCompare(b.name.text, 'en'));
  const sections = Object.groupBy(nodes, (node) => {
    if (ts.isFunctionDeclaration(node)) return 'Functions';
    if (OPTIONS.includes(node.name.text)) return 'Options and results';
    return ts.isClassDeclaration(node) || node.members?.some(ts.isMethodSignatureDeclaration)
      ? 'Objects'
      : 'Options and results';
  });
  const titles = Object.keys(sections).sort();
  const ordered = titles.flatMap((title) => sections[title]);
  const link = (node) => {
    const anchor = node.name.text.toLowerCase();
    const repeat = ordered.filter(({ name }) => name.text.toLowerCase() === anchor).indexOf(node);
    return `[${node.name.text}](#${anchor}${repeat ? `-${repeat}` : ''})`;
  };
  const article = (node) => {
    const used = [...usedBy(node)].filter((one) => one !== node).map(link);
    const overloads = checker
      .getSymbolAtLocation(node.name)
      .declarations.map((handle) => handle.resolve())
      .filter((one) => ts.isFunctionDeclaration(one) && !one.body);
    const source = (overloads.length > 0 ? overloads : [node])
      .map(signature)
      .join('\n')
      .replace(/^export |\breadonly (?=\w+\??:)|\basync \*?/gm, '');
    return [
      `### ${node.name.text}`,
      ts.isFunctionDeclaration(node) ? `From \`${entries.get(node)}\`.` : [],
      `\`\`\`ts\n${source}\n\`\`\``,
      used.length > 0 ? `See ${used.join(', ')}.` : [],
    ];
  };
  const blocks = [
    '# Client reference',
    '<!-- Generated from the declarations by `npx vitest run test/docs -u`. -->',
    '[connect](#connect) returns a [Client](#client), which leads to every other object. The [guide](../client.md) has examples.',
    sections.Objects.map(link).join(' · '),
    titles.map((title) => [`## ${title}`, sections[title].map(article)]),
  ];
  return `${blocks.flat(Infinity).join('\n\n')}\n`;
}

test('the client reference is current', async () => {
  await expect(clientPage(), 'update it with `npx vitest run test/docs -u`').toMatchFileSnapshot(
    '../../docs/reference/client.md',
  );
});
