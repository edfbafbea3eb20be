/** Reads the messages for the small receives of a batch at once, and divides them into claims (SPEC S2). */
import type { GroupChange } from '../../../core/groups/group-change.ts';
import type { GroupView } from '../../../core/groups/group-view.ts';
import {
  allowsJointClaims,
  type JointClaim,
  JointClaims,
  type JointReceive,
} from '../../../core/groups/joint-claims.ts';
import type { LogStore, StoredChunk } from '../../../ports/log-store.ts';
import { StoreError } from '../../../ports/store-error.ts';
import { takeSlices } from '../../read/page-slices.ts';
import { readPage } from '../../read/read-page.ts';
import { LogError } from '../../shared/log-error.ts';
import type { LoadedGroup } from '../load-group.ts';

/** The planning of a larger receive is cheap beside its messages. */
export const JOINT_MESSAGES_MAX = 100;
/** Receives whose messages lie beyond this are planned by themselves. */
const READ_BYTES_MAX = 1024 * 1024;

export interface JointDelivery extends JointClaim {
  readonly chunks: readonly StoredChunk[];
}

export class JointPlan {
  readonly #claims: JointClaims;
  readonly #chunks: readonly StoredChunk[];
  /** The first chunk that has unclaimed messages. */
  #index = 0;

  /** Reads up to `max` messages. Undefined if the receives must be planned one by one, which also reports a failure or a gap. */
  static async open(
    log: LogStore,
    { loaded, view }: { readonly loaded: LoadedGroup; readonly view: GroupView },
    max: number,
  ): Promise<JointPlan | undefined> {
    if (!allowsJointClaims(view)) return undefined;
    try {
      const { chunks, gap } = await readPage(log, {
        stream: loaded.reference.stream,
        streamId: loaded.stream.streamId,
        loadedState: loaded.stream,
        from: view.state.claimed,
        limit: max,
        bytesMax: READ_BYTES_MAX,
        firstBytesMax: Number.POSITIVE_INFINITY,
      });
      return gap ? undefined : new JointPlan(view, chunks);
    } catch (error) {
      if (error instanceof StoreError || error instanceof LogError) return undefined;
      throw error;
    }
  }

  private constructor(view: GroupView, chunks: readonly StoredChunk[]) {
    this.#claims = new JointClaims(view);
    this.#chunks = chunks;
  }

  /** Undefined if the receive must be planned by itself. */
  add(receive: JointReceive, bytesMax: number): JointDelivery | undefined {
    let chunks: readonly StoredChunk[] = [];
    const added = this.#claims.add(receive, (from, end) => {
      const limit = end - from;
      const bounds = { from, end, limit, bytesMax, firstBytesMax: Number.POSITIVE_INFINITY };
      const slices = takeSlices(this.#chunksFrom(from, limit), bounds);
      chunks = slices.chunks;
      return slices.count === limit;
    });
    return added && { claim: added.claim, closed: added.closed, chunks };
  }

  change(): GroupChange | undefined {
    return this.#claims.change();
  }

  #chunksFrom(from: number, max: number): readonly StoredChunk[] {
    const isClaimed = (chunk: StoredChunk | undefined) => chunk && chunk.base + chunk.count <= from;
    while (isClaimed(this.#chunks[this.#index])) this.#index++;
    return this.#chunks.slice(this.#index, this.#index + max);
  }
}
