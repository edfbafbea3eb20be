/** The text that Prometheus scrapes, byte for byte. */
import { expect, test } from 'vitest';
import { createPrometheusMeter } from '../../../lib/system/prometheus-meter.ts';
import { parseExposition } from '../../support/http/exposition.ts';

function filledMeter(order: 'first' | 'last') {
  const meter = createPrometheusMeter();
  const plain = meter.counter({ name: 'varve_b_total', help: 'Plain.' });
  const labelled = meter.counters({
    name: 'varve_a_total',
    help: 'A \\ and\na line.',
    labels: ['code', 'way'],
  });
  const gauge = meter.gauge({ name: 'varve_open', help: 'Open.' });
  const seconds = meter.histogram({ name: 'varve_seconds', help: 'Took.', bounds: [0.1, 1] });
  const sizes = meter.histograms({
    name: 'varve_bytes',
    help: 'Size.',
    labels: ['way'],
    bounds: [2],
  });
  meter.counters({ name: 'varve_none_total', help: 'Nothing yet.', labels: ['code'] });
  const info = { version: '1', node: '24' };
  meter.reading({ name: 'varve_info', help: 'Info.', kind: 'gauge', labels: info }, () => 1);
  meter.reading({ name: 'varve_read_total', help: 'Read.', kind: 'counter' }, () => 2.5);
  const steps = [
    () => plain.add(3),
    () => labelled.with({ code: 'x', way: 'in' }).add(1),
    () => labelled.with({ way: 'a "quoted" \\ one\n', code: 'x' }).add(2),
    () => gauge.add(-1),
    () => sizes.with({ way: 'out' }).observe(2),
    () => sizes.with({ way: 'in' }).observe(3),
  ];
  for (const step of order === 'first' ? steps : steps.toReversed()) step();
  for (const value of [0.05, 0.1, 0.5, 7]) seconds.observe(value);
  return meter;
}

const EXPECTED = `# HELP varve_a_total A \\\\ and\\na line.
# TYPE varve_a_total counter
varve_a_total{code="x",way="a \\"quoted\\" \\\\ one\\n"} 2
varve_a_total{code="x",way="in"} 1
# HELP varve_b_total Plain.
# TYPE varve_b_total counter
varve_b_total 3
# HELP varve_bytes Size.
# TYPE varve_bytes histogram
varve_bytes_bucket{way="in",le="2"} 0
varve_bytes_bucket{way="in",le="+Inf"} 1
varve_bytes_sum{way="in"} 3
varve_bytes_count{way="in"} 1
varve_bytes_bucket{way="out",le="2"} 1
varve_bytes_bucket{way="out",le="+Inf"} 1
varve_bytes_sum{way="out"} 2
varve_bytes_count{way="out"} 1
# HELP varve_info Info.
# TYPE varve_info gauge
varve_info{version="1",node="24"} 1
# HELP varve_none_total Nothing yet.
# TYPE varve_none_total counter
# HELP varve_open Open.
# TYPE varve_open gauge
varve_open -1
# HELP varve_read_total Read.
# TYPE varve_read_total counter
varve_read_total 2.5
# HELP varve_seconds Took.
# TYPE varve_seconds histogram
varve_seconds_bucket{le="0.1"} 2
varve_seconds_bucket{le="1"} 3
varve_seconds_bucket{le="+Inf"} 4
varve_seconds_sum 7.65
varve_seconds_count 4
`;

test('sorts families and series, escapes labels and has inclusive bucket bounds', () => {
  expect(filledMeter('first').exposition()).toBe(EXPECTED);
});

test('renders the same text in any registration order', () => {
  expect(filledMeter('last').exposition()).toBe(EXPECTED);
});

test('is accepted by a strict parser', () => {
  expect([...parseExposition(EXPECTED).keys()]).toEqual([
    'varve_a_total',
    'varve_b_total',
    'varve_bytes',
    'varve_info',
    'varve_none_total',
    'varve_open',
    'varve_read_total',
    'varve_seconds',
  ]);
});

test('returns the same series for the same labels', () => {
  const meter = createPrometheusMeter();
  const family = meter.counters({ name: 'varve_a_total', help: 'A.', labels: ['a', 'b'] });

  expect(family.with({ a: '1', b: '2' })).toBe(family.with({ b: '2', a: '1' }));
  expect(family.with({ a: '1', b: '2' })).not.toBe(family.with({ a: '2', b: '1' }));
});

test('rejects a duplicate metric name', () => {
  const meter = createPrometheusMeter();
  meter.gauge({ name: 'varve_a', help: 'A.' });

  expect(() => meter.counter({ name: 'varve_a', help: 'B.' })).toThrow('registered twice');
});

test.each([
  ['a type without help', '# TYPE varve_a gauge\n'],
  ['a sample without a type', 'varve_a 1\n'],
  ['a sample of another family', '# HELP varve_a A.\n# TYPE varve_a gauge\nvarve_b 1\n'],
  ['a duplicate sample', '# HELP varve_a A.\n# TYPE varve_a gauge\nvarve_a 1\nvarve_a 2\n'],
  ['a counter without _total', '# HELP varve_a A.\n# TYPE varve_a counter\nvarve_a 1\n'],
  ['a missing final newline', '# HELP varve_a A.\n# TYPE varve_a gauge\nvarve_a 1'],
  ['an unclosed quote', '# HELP varve_a A.\n# TYPE varve_a gauge\nvarve_a{a="b} 1\n'],
  [
    'decreasing buckets',
    '# HELP varve_a A.\n# TYPE varve_a histogram\nvarve_a_bucket{le="1"} 2\nvarve_a_bucket{le="+Inf"} 1\nvarve_a_sum 1\nvarve_a_count 1\n',
  ],
  [
    'a missing last bucket',
    '# HELP varve_a A.\n# TYPE varve_a histogram\nvarve_a_bucket{le="1"} 2\nvarve_a_sum 1\nvarve_a_count 2\n',
  ],
])('the strict parser rejects %s', (_, text) => {
  expect(() => parseExposition(text)).toThrow();
});

test('renders polled series with escaped labels, in the order supplied', () => {
  const meter = createPrometheusMeter();
  let values: readonly { labels: { stream: string }; value: number }[] = [];
  const metric = { name: 'varve_lag', help: 'Lag.', labels: ['stream'], kind: 'gauge' } as const;
  meter.readings(metric, () => values);
  const head = '# HELP varve_lag Lag.\n# TYPE varve_lag gauge\n';
  expect(meter.exposition()).toBe(head);
  values = [
    { labels: { stream: 'b "q" \\' }, value: 2 },
    { labels: { stream: 'a' }, value: 0.5 },
  ];
  expect(meter.exposition()).toBe(
    `${head}varve_lag{stream="b \\"q\\" \\\\"} 2\nvarve_lag{stream="a"} 0.5\n`,
  );
});
