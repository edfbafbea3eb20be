/** The token that clients hold for a claim: the group incarnation and the claim number (PROTOCOL R15). */
import { type GroupId, groupId } from '../../core/groups/group.ts';
import { LogError } from '../shared/log-error.ts';

export interface ClaimToken {
  readonly groupId: GroupId;
  readonly n: number;
}

const FORM = /^([0-9a-f]{32})-([1-9][0-9]{0,15})$/;

export function formatToken({ groupId: id, n }: ClaimToken): string {
  return `${id}-${n}`;
}

export function parseToken(text: string): ClaimToken {
  const [, id, n] = FORM.exec(text) ?? [];
  if (id === undefined || n === undefined || !Number.isSafeInteger(Number(n))) {
    throw new LogError(
      'claim is not a valid token; pass the claim from the receive response unchanged',
      {
        code: 'invalid_request',
        details: { field: 'claim' },
      },
    );
  }
  return { groupId: groupId(id), n: Number(n) };
}

export function claimLost(claim: string): LogError {
  return new LogError(
    'the claim is no longer held: its lease expired, a seek or deletion ended it, or its messages were already settled; unsettled messages will be redelivered',
    { code: 'claim_lost', details: { claim } },
  );
}
