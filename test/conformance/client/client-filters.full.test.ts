import { describe, expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { all, clientOf } from '../../support/client/client-api.ts';
import { createStream, publish } from '../../support/publish/publish-steps.ts';
import { publishAll, valued } from '../../support/read/filter-steps.ts';
import { range } from '../../support/read/read-steps.ts';

const manyTest = inProcess('thousands of requests');

describe('a reader', () => {
  manyTest('F7: continues past pages without a match', async ({ api }) => {
    await createStream(api);
    const text = 'x'.repeat(1_000_000);
    for (const _publish of range(0, 70)) await publish(api, [{ text }]);
    await publishAll(api, [valued('foo')]);
    const pages = await all(clientOf(api).pages({ stream: 's', filter: 'foo' }));

    expect(pages.map(({ count }) => count)).toEqual([0, 0, 1]);
    expect(pages.at(-1)).toMatchObject({ next: 71, isUpToDate: true });
  });
});
