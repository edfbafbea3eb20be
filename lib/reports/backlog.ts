/** How many messages a group has not started yet, as `varve status` and the console show it. */
import type { GroupInfo } from '../client/connect.ts';
import { isHeld } from './diagnosis.ts';

/** The lag omits the messages that wait for a predecessor, unless an earlier claim is open. */
export function backlogOf(group: GroupInfo): number {
  const { lag, inflight, deferred } = group;
  return isHeld(group) || inflight === 0 ? lag.messages + deferred : lag.messages;
}
