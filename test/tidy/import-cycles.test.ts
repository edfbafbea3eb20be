import { expect, test } from 'vitest';
import { filesBelow, importsOf } from './source-files.ts';

function cyclesIn(files) {
  const imports = new Map(files.map((file) => [file.path, new Set(importsOf(file))]));
  const visited = new Set();
  function visit(path, trail) {
    if (trail.includes(path)) return [[...trail.slice(trail.indexOf(path)), path].join(' -> ')];
    if (visited.has(path)) return [];
    visited.add(path);
    return [...(imports.get(path) ?? [])].flatMap((next) => visit(next, [...trail, path]));
  }
  return files.flatMap(({ path }) => visit(path, []));
}

test('lib has no import cycles, including type-only imports', () => {
  expect(cyclesIn(filesBelow('lib', ['.ts', '.tsx']))).toEqual([]);
});

test('a cycle through a type-only import is reported', () => {
  const files = [
    { path: 'lib/a.ts', text: "import { b } from './b.ts';" },
    { path: 'lib/b.ts', text: "import type { A } from './a.ts';" },
  ];

  expect(cyclesIn(files)).toEqual(['lib/a.ts -> lib/b.ts -> lib/a.ts']);
});
