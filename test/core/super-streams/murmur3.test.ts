import { expect, test } from 'vitest';
import { murmur3 } from '../../../lib/core/super-streams/murmur3.ts';

const SEED = 104_729;
const hash = (text: string, seed = SEED) => murmur3(new TextEncoder().encode(text), seed);

test.each([
  ['hello', 1_321_743_225],
  ['brave', 3_825_276_426],
  ['new', 2_970_740_106],
  ['world', 2_453_398_188],
  ['', 3_329_588_566],
  ['å', 13_085_447],
  ['abcd', 3_421_720_556],
  ['日本', 2_230_178_032],
  ['order-42', 556_465_915],
])('SS2: the hash of %j is %j', (key, expected) => {
  expect(hash(key)).toBe(expected);
});

/** Test vectors of the reference implementation, with other seeds and every tail length. */
test.each([
  ['', 0, 0],
  ['', 1, 0x51_4e_28_b7],
  ['', 0xff_ff_ff_ff, 0x81_f1_6f_39],
  ['a', 0x97_47_b2_8c, 0x7f_a0_9e_a6],
  ['aa', 0x97_47_b2_8c, 0x5d_21_17_26],
  ['aaa', 0x97_47_b2_8c, 0x28_3e_01_30],
  ['aaaa', 0x97_47_b2_8c, 0x5a_97_80_8a],
  ['Hello, world!', 0x97_47_b2_8c, 0x24_88_4c_ba],
  ['The quick brown fox jumps over the lazy dog', 0x97_47_b2_8c, 0x2f_a8_26_cd],
])('SS2: the hash of %j with seed %j', (text, seed, expected) => {
  expect(hash(text, seed)).toBe(expected);
});

test('SS2: a subarray is hashed from its own offset', () => {
  const bytes = new TextEncoder().encode('xhello!');
  expect(murmur3(bytes.subarray(1, 6), SEED)).toBe(hash('hello'));
});
