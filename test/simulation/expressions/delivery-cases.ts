/** Expression cases for timers, exchanges and stored offsets. */
import { B, BS, L, M, N, S } from './expression-case.ts';
import type { ProtocolCase } from './protocol-case.ts';

export const DELIVERY_CASES: readonly ProtocolCase[] = [
  {
    name: 'a release plan',
    update: 'SET #pl = :pl, #ids = :ids, #sq = #sq + :1, #ver = #ver + :1',
    condition: '#ver = :ver AND attribute_not_exists(#pl)',
    names: { '#sq': 'seq' },
    values: { ':pl': L(M({ i: B(1) })), ':ids': BS([1], [2]), ':1': N(1), ':ver': N(3) },
    on: { ver: N(3), seq: N(0) },
    to: { ver: N(4), seq: N(1), pl: L(M({ i: B(1) })), ids: BS([1], [2]) },
    refusedOn: { ver: N(3), seq: N(0), pl: L() },
  },
  {
    name: 'the end of a plan',
    update: 'SET #ver = #ver + :1 REMOVE #pl, #ids',
    condition: '#sq = :s AND attribute_exists(#pl)',
    names: { '#sq': 'seq' },
    values: { ':1': N(1), ':s': N(1) },
    on: { ver: N(4), seq: N(1), pl: L(), ids: BS([1]) },
    to: { ver: N(5), seq: N(1) },
    refusedOn: { ver: N(4), seq: N(2), pl: L() },
  },
  {
    name: 'a cancellation during a plan',
    update: 'SET #ver = #ver + :1',
    condition: 'attribute_exists(k) AND NOT contains(#ids, :id)',
    values: { ':1': N(1), ':id': B(3) },
    on: { ver: N(4), ids: BS([1], [2]) },
    to: { ver: N(5), ids: BS([1], [2]) },
    refusedOn: { ver: N(4), ids: BS([1], [3]) },
  },
  {
    name: 'waking',
    update: 'SET #w = :1',
    condition: 'attribute_not_exists(#w) OR #w < :1',
    values: { ':1': N(1) },
    on: { w: N(0) },
    to: { w: N(1) },
    refusedOn: { w: N(1) },
  },
  {
    name: 'a stored offset',
    update: 'SET #o = :n, #m = :now',
    condition: 'attribute_not_exists(#o) OR #o < :n',
    values: { ':n': N(5), ':now': N(1) },
    on: {},
    to: { o: N(5), m: N(1) },
    refusedOn: { o: N(5) },
  },
  {
    name: 'an outcome of an exchange',
    update: 'SET #o.#d = :outcome',
    condition: '#r = :rid AND attribute_not_exists(#o.#d)',
    values: { ':outcome': S('stored'), ':rid': B(1) },
    on: { r: B(1), o: M({}) },
    to: { r: B(1), o: M({ d: S('stored') }) },
    refusedOn: { r: B(1), o: M({ d: S('stored') }) },
  },
];
