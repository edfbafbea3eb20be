/** Read-after-write consistency across two functions in separate processes. */
import { expect, test } from 'vitest';
import type { Api } from '../../../support/api.ts';
import {
  createStream,
  numbered,
  publish,
  readTexts,
  STREAM,
} from '../../../support/publish/publish-steps.ts';
import { range } from '../../../support/read/read-steps.ts';
import { functionUrlApi, httpApi } from '../stage-api.ts';

/** Also the concurrency, which must stay below the emulator's instance limit. */
const PUBLISHES = 8;

test('P8: acknowledged messages are readable through the other ingress', async () => {
  const fronts = [functionUrlApi(), httpApi()] as const;
  await createStream(fronts[0]);
  for (const n of range(0, PUBLISHES)) {
    const [writer, reader] = n % 2 === 0 ? fronts : fronts.toReversed();
    await publish(writer as Api, numbered(1, n));

    expect(await readTexts(reader as Api)).toEqual(range(0, n + 1).map(String));
  }
});

test('P8: concurrent instances leave no gaps, and each reads its own writes', async () => {
  const api = functionUrlApi();
  await createStream(api);
  const publishes = range(0, PUBLISHES).map(async (n) => {
    const { start, end } = (await publish(api, numbered(2, 2 * n))).json();
    const { messages } = (await api.call(`GET ${STREAM}/messages?from=${start}&limit=2`)).json();
    expect(messages).toMatchObject([{ text: `${2 * n}` }, { text: `${2 * n + 1}` }]);
    return [start, end];
  });

  const ranges = (await Promise.all(publishes)).toSorted(([a], [b]) => Number(a) - Number(b));
  expect(ranges).toEqual(range(0, PUBLISHES).map((n) => [2 * n, 2 * n + 2]));
});
