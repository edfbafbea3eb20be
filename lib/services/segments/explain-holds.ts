/** Says why groups have not finished the messages at which they hold retention (SPEC T32). */
import { pausesOf } from '../../core/fairness/key-rate.ts';
import { keyHash } from '../../core/fairness/lines.ts';
import type { GroupName } from '../../core/groups/group.ts';
import { runsOf } from '../../core/groups/offset-runs.ts';
import type { StreamName } from '../../core/log/ids.ts';
import { furthestBehindFirst, type RetentionHolder } from '../../core/log/retention.ts';
import { ignoreCorrupt, isCorrupt } from '../../ports/store-error.ts';
import type { Components } from '../components.ts';
import { ignoreGone, type LoadedGroup, viewWithoutRows } from '../groups/load-group.ts';
import { confirmedStates, type Traced } from '../groups/trace-messages.ts';
import { readStored } from '../queues/queued-messages.ts';

/** Each explanation reads the group's open rows. */
const EXPLAINED_GROUPS_MAX = 5;

export const WAITS = [
  'worker',
  'key',
  'lease',
  'retry',
  'redrive',
  'dead_letter',
  'repair',
] as const;

export interface Wait {
  readonly waitsFor: (typeof WAITS)[number];
  /** The end of the lease, the time of the retry, or the end of the key's pause. */
  readonly untilMs?: number;
}

/** A group's first unfinished message. */
export interface HoldingMessage extends Wait, RetentionHolder {
  /** One clause of an explanation. */
  readonly text: string;
}

/** Explains the groups that are furthest behind. Only a deleted group is left out, so callers may trim up to the first. */
export async function explainHolds(
  components: Components,
  stream: StreamName,
  holders: readonly RetentionHolder[],
): Promise<readonly HoldingMessage[]> {
  const explained = furthestBehindFirst(holders).slice(0, EXPLAINED_GROUPS_MAX);
  const messages = await Promise.all(
    explained.map(async (holder): Promise<HoldingMessage | undefined> => {
      const wait = await findWait(components, stream, holder);
      return wait && { ...holder, ...wait, text: clauseOf(holder, wait) };
    }),
  );
  return messages.filter((message) => message !== undefined);
}

async function findWait(
  components: Components,
  stream: StreamName,
  { group, committed }: RetentionHolder,
): Promise<Wait | undefined> {
  try {
    const reference = { stream, group: group as GroupName };
    const { loaded, messages } = await confirmedStates(components, reference, runsOf([committed]));
    const isHold = loaded.entry.settings.onFailure === 'hold';
    const wait = messages[0] && waitOf(messages[0], isHold, components.clock.nowMs());
    // A group that has just moved on is working through a backlog.
    if (wait === undefined) return { waitsFor: 'worker' };
    if (wait.waitsFor !== 'worker' && wait.waitsFor !== 'retry') return wait;
    const untilMs = await pauseEndOf(components, loaded, committed).catch(ignoreCorrupt);
    return untilMs !== undefined && untilMs >= (wait.untilMs ?? 0)
      ? { waitsFor: 'key', untilMs }
      : wait;
  } catch (error) {
    return isCorrupt(error) ? { waitsFor: 'repair' } : ignoreGone(error);
  }
}

/** When the pause of the message's key ends, if it has one (SPEC K23). */
async function pauseEndOf(
  components: Components,
  loaded: LoadedGroup,
  offset: number,
): Promise<number | undefined> {
  const pauses = pausesOf(viewWithoutRows(components, loaded));
  if (pauses.size === 0) return undefined;
  const [message] = (
    await Array.fromAsync(readStored(components.log, loaded, runsOf([offset])))
  ).flat();
  return message && pauses.get(keyHash(message.record.key));
}

function waitOf({ state, delivery }: Traced, isHold: boolean, nowMs: number): Wait | undefined {
  const untilMs = delivery?.dueMs ?? 0;
  switch (state) {
    case 'waiting':
      return { waitsFor: delivery?.status === 'deferred' ? 'key' : 'worker' };
    case 'inflight':
      return { waitsFor: 'lease', untilMs };
    case 'retrying':
      return untilMs > nowMs ? { waitsFor: 'retry', untilMs } : { waitsFor: 'worker' };
    case 'dead':
      return { waitsFor: isHold ? 'redrive' : 'dead_letter' };
    case 'passed':
    case 'unknown':
      return undefined;
  }
}

function clauseOf({ group, committed }: RetentionHolder, wait: Wait): string {
  if (wait.waitsFor === 'repair') return `${group} is damaged`;
  return `in ${group}, message ${committed} ${waitText(wait)}`;
}

export function waitText({ waitsFor, untilMs }: Wait): string {
  // biome-ignore lint/style/noRestrictedGlobals: formats a given time without reading the clock.
  const time = new Date(untilMs ?? 0).toISOString();
  switch (waitsFor) {
    case 'worker':
      return 'waits for a worker';
    case 'key':
      return untilMs === undefined
        ? 'waits for its key'
        : `waits for its key, which is paused until ${time}`;
    case 'lease':
      return `is leased until ${time}`;
    case 'retry':
      return `awaits a retry, due at ${time}`;
    case 'redrive':
      return 'is dead, and waits for a redrive or a discard';
    case 'dead_letter':
      return 'is dead, and waits for its dead letter to be stored';
    case 'repair':
      return 'has a damaged record';
  }
}
