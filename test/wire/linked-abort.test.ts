import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { linkAbort } from '../../lib/wire/linked-abort.ts';

test('LR5: aborts with any source signal, and removes its listeners from the others', () => {
  const [a, b] = [new AbortController(), new AbortController()];
  const linked = linkAbort(a.signal, b.signal);
  expect(linked.signal.aborted).toBe(false);
  b.abort();

  expect(linked.signal.aborted).toBe(true);
  expect(a.signal.aborted).toBe(false);
  expect(getEventListeners(a.signal, 'abort')).toEqual([]);
});

test('LR5: starts aborted when a source signal already is', () => {
  const a = new AbortController();
  const linked = linkAbort(a.signal, AbortSignal.abort());

  expect(linked.signal.aborted).toBe(true);
  expect(getEventListeners(a.signal, 'abort')).toEqual([]);
});

test('LR5: end aborts only the linked signal, and removes its listeners', () => {
  const a = new AbortController();
  const linked = linkAbort(a.signal);
  expect(getEventListeners(a.signal, 'abort')).toHaveLength(1);
  linked.end();
  linked.end();

  expect(linked.signal.aborted).toBe(true);
  expect(a.signal.aborted).toBe(false);
  expect(getEventListeners(a.signal, 'abort')).toEqual([]);
});
