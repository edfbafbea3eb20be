/** Reads an API's metrics as numbers. A missing sample is never reported as 0. */
import type { Api } from '../api.ts';
import { parseExposition } from './exposition.ts';

/** Keyed by `name{labels}`. */
export type MetricValues = ReadonlyMap<string, number>;

export async function metricValues(api: Api): Promise<MetricValues> {
  const { text } = await api.call('GET /metrics');
  const families = [...parseExposition(text).values()];
  return new Map(families.flatMap(({ samples }) => [...samples]));
}

export async function metricValue(api: Api, sample: string): Promise<number | undefined> {
  return (await metricValues(api)).get(sample);
}

/** The non-zero samples of one family, keyed by their labels. */
export function ofFamily(values: MetricValues, name: string): Record<string, number> {
  const own = [...values].filter(([sample, value]) => sample.split('{', 1)[0] === name && value);
  return Object.fromEntries(
    own.map(([sample, value]) => [sample.slice(name.length).replace(/^\{(.*)\}$/, '$1'), value]),
  );
}
