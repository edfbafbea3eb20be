/**
 * Checks the deduplication records of exchanges. A stream is added to a record once, in the step in which its commit
 * takes effect, and such a record is removed only when it expires.
 */

import type { RecordClaim, RoutingRecord } from '../../../lib/core/exchanges/routing-record.ts';
import { NEVER_MS } from '../../../lib/core/log/deduplication.ts';
import type { StreamId } from '../../../lib/core/log/ids.ts';
import { decodeRecord } from '../../../lib/stores/aws/exchanges/record-item.ts';
import type { ItemChange } from '../stored-items.ts';
import { demand } from './violation.ts';

const RECORD = /^Q[0-9a-f]{32}$/;
const COUNTER = '!';

interface Change {
  readonly before: RoutingRecord | undefined;
  readonly after: RoutingRecord | undefined;
}

/** A commit of this step and the record claim that it used. */
export interface ClaimedCommit {
  readonly streamId: StreamId;
  readonly claim: RecordClaim;
}

export class StoredRecords {
  #changes: Change[] = [];
  #claimed: ClaimedCommit[] = [];

  applyItem({ key: { k, s }, before, after }: ItemChange): void {
    if (!RECORD.test(k) || s === COUNTER) return;
    const decoded = { before: before && decodeRecord(before), after: after && decodeRecord(after) };
    this.#changes.push(decoded);
  }

  /** When its commit takes effect. */
  claimed(commit: ClaimedCommit): void {
    this.#claimed.push(commit);
  }

  /** After all changes of a step. */
  check(): void {
    const [changes, claimed] = [this.#changes, this.#claimed];
    this.#changes = [];
    this.#claimed = [];
    for (const { before, after } of changes) {
      if (before !== undefined && before.rid !== after?.rid) checkReplaced(before);
    }
    const noted = changes.flatMap(notedIn);
    const stored = claimed.map(({ streamId, claim }) => `${streamId} ${claim.rid}`);
    const what = () => `noted ${noted}, stored ${stored}`;
    demand(`${noted.sort()}` === `${stored.sort()}`, 'NOTED_WRONG', what);
  }
}

/** The streams that a step added to a record, each with the id of the record. */
function notedIn({ before, after }: Change): readonly string[] {
  if (after === undefined) return [];
  const known = before?.rid === after.rid ? before.taken : new Set<StreamId>();
  const isLess = [...known].some((id) => !after.taken.has(id));
  demand(!isLess, 'WENT_BACK', () => `${after.rid}: ${[...known]}, then ${[...after.taken]}`);
  return [...after.taken].filter((id) => !known.has(id)).map((id) => `${id} ${after.rid}`);
}

function checkReplaced({ rid, taken, expiresMs }: RoutingRecord): void {
  const mayGo = taken.size === 0 || expiresMs < NEVER_MS;
  demand(mayGo, 'FORGOTTEN_BUT_REMEMBERED', () => `${rid}, which ${[...taken]} have`);
}
