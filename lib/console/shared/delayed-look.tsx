/** A destination's delayed messages. A look can read thousands of items, so it is loaded once and never polled. */
import type { VNode } from 'preact';
import type { DelayedSelection } from '../../client/connect.ts';
import {
  type DelayedLook,
  delayedNote,
  delayedSummary,
  lookAtDelayed,
} from '../../health/delayed.ts';
import { time } from './format.ts';
import { href } from './location.ts';
import { usePoll } from './polling.ts';
import { client } from './session.ts';

export function useLook(selection: DelayedSelection): DelayedLook | undefined {
  return usePoll(() => lookAtDelayed(client, selection), [selection], 0).data;
}

export function DelayedSummary({ kind, name }: { kind: 'stream' | 'queue'; name: string }): VNode {
  const look = useLook({ [kind]: name });
  return (
    <p class="muted">
      <a href={href(['delayed'], { [kind]: name })}>Delayed messages</a>:{' '}
      {look ? delayedSummary(look, time) : '…'}
    </p>
  );
}

/** For the dialog of a purge or a deletion. */
export function DelayedNote({ of, fate }: { of: DelayedSelection; fate: string }): VNode {
  const look = useLook(of);
  return <b> {look ? delayedNote(look, fate) : 'Looking for delayed messages…'}</b>;
}
