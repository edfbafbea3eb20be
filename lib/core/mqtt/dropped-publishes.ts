/** The stored list of the clients whose publishes were dropped recently (SPEC MT26). */
import { arrayOf, isNumber, isText, shape } from '../stored-json.ts';

const CLIENTS_MAX = 10;
const KEEP_MS = 86_400_000;

/** Stored as JSON under these field names. The topic, reason and time are those of the client's latest drop. */
export interface DroppedPublish {
  readonly client: string;
  readonly topic: string;
  readonly reason: string;
  readonly at: number;
  readonly count: number;
}

export const isDropRecord = shape<{ readonly drops: readonly DroppedPublish[] }>({
  drops: arrayOf(
    shape<DroppedPublish>({
      client: isText,
      topic: isText,
      reason: isText,
      at: isNumber,
      count: isNumber,
    }),
  ),
});

/** One entry per client, latest first. */
export function recentDrops(drops: readonly DroppedPublish[], nowMs: number): DroppedPublish[] {
  const recent = drops
    .filter(({ at }) => Math.abs(nowMs - at) < KEEP_MS)
    .sort((a, b) => b.at - a.at);
  const byClient = new Map<string, DroppedPublish>();
  for (const drop of recent) {
    const latest = byClient.get(drop.client);
    byClient.set(drop.client, latest ? { ...latest, count: latest.count + drop.count } : drop);
  }
  return [...byClient.values().take(CLIENTS_MAX)];
}
