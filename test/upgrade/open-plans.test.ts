/** A release that an earlier build left open (see write-open-plan.ts) is finished in the current layout. */
import { expect, test } from 'vitest';
import { createApi } from '../support/api.ts';
import { passMs } from '../support/delayed-steps.ts';
import { loadAws, readFixture } from './fixture-file.ts';

test.each([11, 12])(
  'L5 L10: a plan of layout %i keeps its messages, and the later ones of its bulks can be cancelled',
  async (layout) => {
    const fixture = readFixture(new URL(`open-plans/layout-${layout}.json.gz`, import.meta.url));
    const api = createApi({ store: 'aws', aws: await loadAws(fixture), startMs: fixture.nowMs });
    const cancel = async (text) => {
      const { id } = fixture.messages.find((message) => message.text === text);
      return (await api.call(`DELETE /v1/delayed/${id}`)).status;
    };
    const later = ['5001', '6003', '9902'];

    for (const text of ['1', '2003', '2501', '4902']) expect(await cancel(text), text).toBe(404);
    for (const text of later) expect(await cancel(text), text).toBe(204);
    await passMs(api, 0);
    await passMs(api, 5_000);

    const page = (await api.call('GET /v1/streams/s/messages?from=first&limit=1000')).json();
    expect(page.messages.map(({ text }) => text)).toEqual(
      fixture.messages.map(({ text }) => text).filter((text) => !later.includes(text)),
    );
    await api.close();
  },
);

test.each([11, 12])(
  'L23: cancelling everything spares exactly the plan of layout %i',
  async (layout) => {
    const fixture = readFixture(new URL(`open-plans/layout-${layout}.json.gz`, import.meta.url));
    const api = createApi({ store: 'aws', aws: await loadAws(fixture), startMs: fixture.nowMs });

    const response = await api.call('POST /v1/delayed-selection/cancel', {
      body: { stream: 's', all: true },
    });
    await passMs(api, 0);
    await passMs(api, 5_000);

    expect(response.json()).toMatchObject({ cancelled: 102, delivering: 103 });
    expect((await api.call('GET /v1/streams/s')).json()).toMatchObject({ next: 103 });
    await api.close();
  },
);
