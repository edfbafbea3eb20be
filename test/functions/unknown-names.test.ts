import { expect, test } from 'vitest';
import { unknownNameNotes } from '../../lib/deploy/cdk/unknown-names.ts';

const isToken = (value) => value === 'TOKEN';

test('CDK4: notes the grants, groups and schedules whose names nothing declares', () => {
  const sections = {
    streams: [{ name: 'orders' }],
    super_streams: [{ name: 'parts', partitions: 2 }],
    groups: ['orders', 'parts-1', 'TOKEN', 'ordres'].map((stream) => ({ stream, name: 'g' })),
    schedules: [{ queue: 'orders' }, { exchange: 'amq.topic' }],
  };
  const granted = ['orders', 'parts', 'logs.*', 'TOKEN', 'order'];

  expect(unknownNameNotes(sections, granted, isToken)).toEqual([
    expect.stringContaining('groups[3].stream is "ordres"'),
    expect.stringContaining('schedules[0].queue is "orders"'),
    expect.stringContaining('a grant names "order"'),
  ]);
  expect(unknownNameNotes({ queues: [{ name: 'TOKEN' }] }, granted, isToken)).toEqual([]);
  expect(unknownNameNotes({}, granted, isToken)).toEqual([]);
});
