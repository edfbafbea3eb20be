import { describe, expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { heldIn, listHeld, passMs } from '../../support/delayed-steps.ts';
import {
  createStream,
  nextOffset,
  publish,
  STREAM,
  told,
} from '../../support/publish/publish-steps.ts';

const test = inProcess('its hand on the clock');

describe('publishing a delayed message', () => {
  for (const store of ['embedded', 'aws'])
    test.extend('apiOptions', { store })(
      `L4 L10 L13: a request delays 10,000 messages that are released and cancelled individually, in ${store}`,
      async ({ api }) => {
        await createStream(api);
        const late = Array.from({ length: 10_000 }, (_, at) => ({
          text: `${at}`,
          delay_ms: 1_000 + (9_999 - at) * 31_000_007,
        }));
        const delayed = heldIn(await publish(api, late)).toReversed();
        const [single] = heldIn(await publish(api, [{ text: 'single', delay_ms: 2_000 }]));

        expect((await api.call(`GET /v1/delayed/${delayed[5_000].id}`)).text).toContain('"4999"');
        for (const status of [204, 404])
          expect((await api.call(`DELETE /v1/delayed/${delayed[1].id}`)).status).toBe(status);
        expect(told(await api.call('GET /v1/delayed?count=true&limit=3'))).toMatchObject({
          count: 10_000,
          items: [delayed[0], single, delayed[2]].map(({ id }) => ({ id })),
        });
        expect(await listHeld(api, `?limit=1&start_after=${delayed[7].id}`)).toMatchObject([
          { id: delayed[8].id },
        ]);
        await passMs(api, 70_000_000);
        expect(
          told(await api.call(`GET ${STREAM}/messages`)).messages.map(({ text }) => text),
        ).toEqual(['9999', 'single', '9997']);
        await passMs(api, 315_000_000_000);
        expect([await nextOffset(api), await listHeld(api)]).toEqual([10_000, []]);
      },
    );
});
