/** Routing a large batch must not block other requests. */
import { expect } from 'vitest';
import { inProcess } from '../../support/api-test.ts';
import { fanout, send } from '../../support/exchanges/routing-steps.ts';
import { numbered, told } from '../../support/publish/publish-steps.ts';

const test = inProcess('its hand on the clock');

test('X2: routing yields to other requests every 10 ms', async ({ api }) => {
  await fanout(api, 'q');
  let [elapsedMs, yields] = [0, 0];
  // Each clock read advances by 4 ms, so every third message ends a time slice.
  Object.assign(api.components.clock, { elapsedMs: () => (elapsedMs += 4) });
  Object.assign(api.http.turns.pages, {
    take: async () => {
      yields++;
    },
  });
  const response = told(await send(api, 'e', { messages: numbered(30) }));
  expect(response).toMatchObject({ routed: true, destinations: [{ stored: 30 }] });
  expect(yields).toBe(10);
});
