/** What reads tell a proxy and a browser's cache. */
import { expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { createStream, STREAM } from '../../support/publish/publish-steps.ts';
import { publishEach } from '../../support/read/read-steps.ts';

const test = inProcess('nothing between it and the API');
const PAGE = `GET ${STREAM}/messages?from=0&limit=2`;

async function prepare(api): Promise<void> {
  await createStream(api, { segment_max_bytes: 10 });
  await publishEach(api, 10, 5);
}

test('LR26: every live format asks a proxy not to buffer it, and a page does not', async ({
  api,
}) => {
  await prepare(api);
  for (const form of ['as=sse', 'as=ndjson&follow=true', 'as=text&follow=true'])
    expect((await api.call(`${PAGE}&${form}`)).headers.get('x-accel-buffering'), form).toBe('no');
  expect((await api.call(PAGE)).headers.has('x-accel-buffering')).toBe(false);
});
