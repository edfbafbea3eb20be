import { expect, test } from 'vitest';
import { parseTraceparent, parseTracestate } from '../../lib/wire/trace-context.ts';

const TRACE = '4bf92f3577b34da6a3ce929d0e0e4736';
const SPAN = '00f067aa0ba902b7';

test.each([`00-${TRACE}-${SPAN}-01`, `00-${TRACE}-${SPAN}-00`, `cc-${TRACE}-${SPAN}-01-later-x`])(
  'a valid traceparent is parsed: %s',
  (traceparent) => {
    expect(parseTraceparent(traceparent)).toEqual({ traceId: TRACE, traceparent });
  },
);

test.each([
  '',
  TRACE,
  `ff-${TRACE}-${SPAN}-01`,
  `00-${TRACE}-${SPAN}-01-`,
  `00-${TRACE}-${SPAN}-01-x`,
  `00-${TRACE}-${SPAN}`,
  `00-${TRACE.toUpperCase()}-${SPAN}-01`,
  `00-${'0'.repeat(32)}-${SPAN}-01`,
  `00-${TRACE}-${'0'.repeat(16)}-01`,
  `00-${TRACE}0-${SPAN}-01`,
  `00-${TRACE}-${SPAN}-1`,
  `cc-${TRACE}-${SPAN}-01x`,
  `cc-${TRACE}-${SPAN}-01-a b`,
  `cc-${TRACE}-${SPAN}-01-${'x'.repeat(255)}`,
  `00-${TRACE}-${SPAN}-01, 00-${TRACE}-${SPAN}-01`,
])('an invalid traceparent is ignored: %s', (traceparent) => {
  expect(parseTraceparent(traceparent)).toBeUndefined();
});

test('traceparent may be absent', () => {
  expect(parseTraceparent(null)).toBeUndefined();
});

const entry = (key: string) => `${key}=${'v'.repeat(200)}`;

test.each([
  ['a=1 ,, t@b=x y', 'a=1,t@b=x y'],
  [['a', 'b', 'c'].map(entry).join(), ['a', 'b'].map(entry).join()],
  ['', undefined],
  ['a=1,B=2', undefined],
  ['a=1=2', undefined],
  ['a=\u00e4', undefined],
  ['a=1,'.repeat(33), undefined],
])('IN21: tracestate is normalized, truncated or ignored: %#', (sent, kept) => {
  expect(parseTracestate(sent)).toBe(kept);
});
