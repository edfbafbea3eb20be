/** Breaks segment maintenance and its rescheduling (PROTOCOL R14). */
import type { Mutation } from './mutation.ts';

const KEEP = 'lib/stores/aws/segments/maintain-segments.ts';
const PACK = 'lib/stores/aws/segments/pack-segments.ts';

export const KEEPING_MUTATIONS: readonly Mutation[] = [
  {
    name: 'keep-without-sealing',
    what: 'does not seal pending segments during maintenance',
    scenario: 'maintaining',
    seedsMax: 1_000,
    patches: [{ file: KEEP, find: '{ mustSeal: true }', replace: '{ mustSeal: false }' }],
  },
  {
    name: 'keep-without-retention',
    what: 'applies retention only when a segment opens',
    scenario: 'maintaining',
    seedsMax: 1_000,
    patches: [
      {
        file: KEEP,
        find: 'sealed && (await retainStream(context, sealed, { nowMs: clock.nowMs() }))',
        replace: 'sealed && ({ first: 0, dropped: 0 } as unknown as RetainedStream)',
      },
    ],
  },
  {
    name: 'keep-without-expiry',
    what: 'does not schedule maintenance for the expiry of a segment',
    scenario: 'limits',
    seedsMax: 1_000,
    patches: [{ file: KEEP, find: 'retained?.expiresMs, packing', replace: 'packing' }],
  },
  {
    name: 'pack-without-work',
    what: 'packs segments without scheduling the deletion of their index',
    scenario: 'maintaining',
    seedsMax: 1_000,
    patches: [
      {
        file: KEEP,
        find: 'if (indexed < packedTo) return true;',
        replace: '',
      },
    ],
  },
  {
    name: 'pack-turn-forgotten',
    what: 'does not reschedule packing when its budget is spent',
    scenario: 'packing',
    seedsMax: 1_000,
    patches: [
      {
        file: PACK,
        find: 'return { packedTo, sinceMs, againMs: context.clock.nowMs() };',
        replace: 'return { packedTo };',
      },
    ],
  },
];
