import { expect, test } from 'vitest';
import { Uploads } from '../../lib/protocols/mqtt/uploads.ts';
import { createManualClock } from '../support/manual-clock.ts';

function crowd(length) {
  const clock = createManualClock(0);
  const uploads = new Uploads(clock, async () => {});
  const start = (source = 'crowd') => {
    const uploader = {
      source,
      bytes: 1_000_000,
      isClosed: false,
      get isWaiting() {
        return uploads.awaitsTurn(uploader);
      },
      regulate: () => uploads.resume(uploader),
      closeStalled: () => Object.assign(uploader, { isClosed: true }),
    };
    uploads.hold(uploader, uploader.bytes);
    return uploader;
  };
  const pass = async (ms) => {
    for (let left = ms; left > 0; left -= 100) await clock.advance(100);
  };
  return { uploads, start, pass, all: Array.from({ length }, () => start()) };
}

test.each([100, 1_000])(
  'MT17: an upload passes %i stalled ones within a second, and later ones at once',
  async (count) => {
    const { start, pass } = crowd(count);
    const first = start();
    expect(first.isWaiting).toBe(true);
    await pass(1_000);
    expect(first).toMatchObject({ isWaiting: false, isClosed: false });
    expect(start().isWaiting).toBe(false);
  },
);

test.each([
  ['from another source passes those on both sides', 500, 'other'],
  ['is not starved by later ones', 70, 'crowd'],
])('MT17: among stalled uploads, one %s', async (_, earlier, source) => {
  const { start, pass } = crowd(earlier);
  const upload = start(source);
  for (let later = 0; later < 500; later++) start();
  expect(upload.isWaiting).toBe(true);
  await pass(1_000);
  expect(upload).toMatchObject({ isWaiting: false, isClosed: false });
});

test('MT17: slow uploads keep their room, and pass it on in order of arrival', async () => {
  const { uploads, all, pass } = crowd(100);
  const reading = all.filter(({ isWaiting }) => !isWaiting);
  for (let step = 1; step <= 4; step++) {
    await pass(500);
    for (const one of reading) uploads.hold(one, one.bytes + step * 5_000);
  }
  expect(all.filter(({ isClosed }) => isClosed)).toEqual([]);
  uploads.end(reading.at(-1));
  expect(all.findIndex(({ isWaiting }) => isWaiting)).toBe(reading.length + 1);
});

test('MT17: a stalled upload stays while no other needs its room', async () => {
  const { all, pass } = crowd(60);
  await pass(2_000);
  expect(all.filter(({ isClosed }) => isClosed)).toEqual([]);
});
