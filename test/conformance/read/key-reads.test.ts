import { describe, expect } from 'vitest';
import { clientOf, offsets, take } from '../../support/client/client-api.ts';
import { groupTest, STORES } from '../../support/groups/group-test.ts';

const LONG = 'é'.repeat(3_000);
const MESSAGES = [
  { text: '', key: 'a b', headers: { region: 'eu' } },
  { text: '', key: 'a', routingKey: 'a b' },
  { text: '', routingKey: 'a b', headers: { key: 'a b' } },
  { text: '', key: 'a b', contentType: 'text/csv' },
  { text: '', key: '' },
  { text: '', key: LONG },
];

describe.each(STORES)('in %s', (store) => {
  groupTest(store)(
    'F10: key selects messages, before and after they are packed',
    async ({ api }) => {
      const stream = clientOf(api).stream('s');
      await stream.declare({ segmentMaxAge: '1s' });
      await stream.publish(MESSAGES);
      // A segment of one small chunk is not worth packing.
      for (let n = 0; n < 20; n++) await stream.publish({ text: 'x'.repeat(10_000) });
      const found = async (options) => offsets(await Array.fromAsync(stream.read(options)));

      // The embedded store packs only with a folder.
      for (const isPacked of store === 'aws' ? [false, true] : [false]) {
        if (isPacked) {
          await api.clock.advance(3_600_000);
          await stream.publish({ text: 'opens the next segment' });
          await api.maintain();
          await api.clock.advance(3_600_000);
          await api.maintain();
          expect((await Array.fromAsync(stream.segments()))[0]).toMatchObject({ state: 'packed' });
        }
        expect(await found({ key: 'a b' })).toEqual([0, 3]);
        expect(await found({ key: 'a b', filter: { region: 'eu' }, match: 'any' })).toEqual([0]);
        expect(await found({ key: 'a', filter: 'x', matchUnfiltered: true })).toEqual([1]);
        expect(await found({ key: '' })).toEqual([4]);
        expect(await found({ key: LONG })).toEqual([5]);
        expect(await found({ key: 'other' })).toEqual([]);
      }
      const live = stream.follow({ key: 'a b' });
      expect(offsets(await take(live, 2))).toEqual([0, 3]);
      await live.return();
    },
  );
});
