/** Compares a running server's metrics with the documented list. */
import { expect, test } from 'vitest';
import { createAwsMetrics } from '../../lib/stores/aws/sdk/aws-metrics.ts';
import { createStoreMetrics, showLayout } from '../../lib/stores/aws/store-metrics.ts';
import { createPrometheusMeter } from '../../lib/system/prometheus-meter.ts';
import { parseExposition } from '../support/http/exposition.ts';
import { startServerProcess } from '../support/server-process.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { readSource } from '../tidy/source-files.ts';

const OF_AWS = /^varve_(?:aws|lost_answers)_/;
/** These have a sample, and so a label, only during a hold, or once a message was kept. */
const OF_A_PROBLEM = /_retention_held_seconds$|^varve_kept_depth$/;
const OF_BOTH = /^varve_(?:lost_objects|audit)_/;
/** Matches a table row: the name, and the labels in braces. */
const ROW = /^\| `(varve_[a-z0-9_]+)(?:\{([a-z, ]+)\})?` \|/gm;

test('the documented metrics match the exposed ones', async () => {
  using folder = temporaryFolder();
  const server = await startServerProcess({
    data: folder.path,
    flags: ['--amqp-port=0', '--mqtt-port=0', '--stream-port=0'],
  });
  const stream = `${server.url}/v1/streams/s/messages`;
  await fetch(`${stream}?create=true`, { method: 'POST', body: 'x' });
  await fetch(`${stream}?from=x`);
  await fetch(`${server.url}/v1/streams/s/groups/g`, { method: 'PUT' });
  await fetch(`${server.url}/v1/queues/q`, { method: 'PUT' });
  const answer = await fetch(`${server.url}/metrics`);
  const text = await answer.text();
  await server.end('SIGTERM');

  const expected = listed()
    .filter(([name]) => !OF_AWS.test(name))
    .map(([name, labels]) => [name, OF_A_PROBLEM.test(name) ? '' : labels]);
  expect(expected).toEqual(shownIn(text));
});

test('every metric of the AWS store is documented', () => {
  const meter = createPrometheusMeter();
  createAwsMetrics(meter).operation('s3', 'GetObject').ended('done', 1);
  createStoreMetrics(meter);
  showLayout(meter, () => ({ version: 4, writable: 4, supported: 5 }));

  expect(listed().filter(([name]) => OF_AWS.test(name) || OF_BOTH.test(name))).toEqual(
    shownIn(meter.exposition()),
  );
});

type Metric = readonly [name: string, labels: string];

function listed(): readonly Metric[] {
  const rows = [...readSource('docs/reference/metrics.md').text.matchAll(ROW)];
  return rows.map(([, name = '', labels = '']): Metric => [name, labels]).toSorted();
}

function shownIn(exposition: string): readonly Metric[] {
  return [...parseExposition(exposition)]
    .map(([name, { samples }]): Metric => [name, labelsOf([...samples.keys()][0] ?? '')])
    .toSorted();
}

function labelsOf(sample: string): string {
  const names = [...sample.matchAll(/[{,]([a-z_]+)="/g)].map(([, name]) => name);
  return names.filter((name) => name !== 'le').join(', ');
}
