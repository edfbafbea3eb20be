import { expect, test } from 'vitest';
import { shortHash } from '../../../lib/core/groups/short-hash.ts';

test('the hash is 16 hex digits, and stable across versions', () => {
  expect(['', 'a', 'member-1', 'é', '日本'].map(shortHash)).toMatchInlineSnapshot(`
    [
      "92ca2f0e4bc0fbeb",
      "488ee6b420ba0dab",
      "03336bda2f417925",
      "9d60416d6ab41d60",
      "b1628ad90d6bffdb",
    ]
  `);
});

test('similar strings do not collide', () => {
  const texts = Array.from({ length: 200_000 }, (_, index) => `worker-${index}`);
  const hashes = new Set(texts.map(shortHash));
  expect(hashes.size).toBe(texts.length);
  // Each 32-bit half has collisions, but no more than chance predicts.
  const halves = new Set(texts.map((text) => shortHash(text).slice(0, 8)));
  expect(texts.length - halves.size).toBeLessThan(30);
});
