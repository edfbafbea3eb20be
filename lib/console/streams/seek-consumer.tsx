/** Moves a consumer's stored offset. */
import type { VNode } from 'preact';
import { seekOffset } from '../../reports/seek-offset.ts';
import { Action } from '../shared/action.tsx';
import { position } from '../shared/format.ts';
import { PositionInput, type Values } from '../shared/forms.tsx';
import { client, permits } from '../shared/session.ts';

export function SeekConsumer({
  stream,
  name,
  next,
}: {
  stream: string;
  name: string;
  next: number;
}): VNode {
  const seek = async ({ from = '' }: Values): Promise<string> => {
    const offset = await seekOffset(client.stream(stream), position(from));
    const stored = await client.consumer({ stream, name }).set(offset);
    return `Moved ${name} to offset ${stored}.`;
  };
  return (
    <Action
      isAllowed={permits.may('read', stream)}
      label="Seek"
      tone="danger"
      title={`Move consumer ${name}?`}
      run={seek}
    >
      <p>
        Its next offset in {stream} is {next}. An earlier position repeats messages, and a later one
        skips them. Stop its reader before you move it forward.
      </p>
      <PositionInput />
    </Action>
  );
}
