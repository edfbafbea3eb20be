/** A destination's delayed messages. A look can read thousands of items, so it is repeated rarely, or when one falls due. */
import type { VNode } from 'preact';
import { useContext, useRef } from 'preact/hooks';
import { delayedSummary, lookAtDelayed } from '../../reports/delayed.ts';
import { time } from './format.ts';
import { href } from './location.ts';
import { Session, useFollow } from './polling.ts';
import { client } from './session.ts';

/** A multiple of the session's interval. */
const LOOK_EVERY = 30;

export function DelayedSummary({ kind, name }: { kind: 'stream' | 'queue'; name: string }): VNode {
  const dueMs = useRef<number | undefined>(undefined);
  const now = Date.now();
  const period = Math.floor(now / (useContext(Session).intervalMs * LOOK_EVERY));
  const isDue = dueMs.current !== undefined && dueMs.current <= now;
  const { data: look } = useFollow(
    () => lookAtDelayed(client, { [kind]: name }),
    [],
    isDue ? now : period,
  );
  dueMs.current = look?.next_due;
  return (
    <p class="muted">
      <a href={href(['delayed'], { [kind]: name })}>Delayed messages</a>:{' '}
      {look ? delayedSummary(look, time) : '…'}
    </p>
  );
}
