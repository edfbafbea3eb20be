/** The ways to resolve a start position, each normalised to the same JSON fields. */
import type { Api } from '../api.ts';
import { STREAM, told } from '../publish/publish-steps.ts';
import { type Query, queryText, read, resolve } from './read-steps.ts';

export type Ask = (api: Api, query: Query) => Promise<Record<string, unknown>>;

/** Each returns the start position in `resolved`. */
export const START_FORMS: readonly [string, Ask][] = [
  ['a read', async (api, query) => told(await read(api, query))],
  [
    'a read by POST',
    async (api, query) => told(await api.call(`POST ${STREAM}/read`, { body: query })),
  ],
  ['its offset', resolve],
  ['an event stream', (api, query) => head(api, { ...query, as: 'sse', limit: 1 })],
  ['lines', (api, query) => head(api, { ...query, as: 'ndjson' })],
  [
    'lines that go on',
    (api, query) => head(api, { ...query, as: 'ndjson', follow: 'true', limit: 1 }),
  ],
];

/** Builds the result from the response headers. */
async function head(api: Api, query: Query): Promise<Record<string, unknown>> {
  const response = await api.open(`GET ${STREAM}/messages?${queryText(query)}`);
  const { headers } = response;
  // A streaming function sends an empty page of lines as 204 (SPEC LR9).
  const status =
    response.status === 204 && headers.has('varve-wait-billed') ? 200 : response.status;
  if (status !== 200) return { ...JSON.parse(await response.text()), status };
  await response.body?.cancel();
  return {
    status,
    resolved: JSON.parse(headers.get('varve-resolved') ?? ''),
    ...(headers.has('varve-gap') && { gap: JSON.parse(headers.get('varve-gap') ?? '') }),
  };
}
