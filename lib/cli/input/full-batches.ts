/** Regroups lines, so that the size of a request does not depend on where a read of the input ended (SPEC L31). */
import { REQUEST_BYTES_MAX } from '../../wire/request-limits.ts';
import { type Line, LineError } from '../shared/upload.ts';

/** Leaves room for base64 and the other fields. */
const BODY_BYTES_MAX = REQUEST_BYTES_MAX / 2;
/** How long a line of a live pipe waits for others. */
const LINGER_MS = 1_000;

export interface BodyLine extends Line {
  readonly message: Line['message'] & { readonly body: Uint8Array };
}

class OpenBatch {
  readonly #lines: Line[] = [];
  #bytes = 0;
  #endMs = 0;

  /** Yields the batches that these lines fill. */
  *add(lines: readonly BodyLine[], countMax: number): Generator<Line[]> {
    for (const line of lines) {
      if (this.#lines.length === 0) this.#endMs = performance.now() + LINGER_MS;
      this.#lines.push(line);
      this.#bytes += line.message.body.length;
      if (this.#lines.length === countMax || this.#bytes >= BODY_BYTES_MAX) yield this.take();
    }
  }

  take(): Line[] {
    this.#bytes = 0;
    return this.#lines.splice(0);
  }

  async isDueBefore(read: Promise<unknown>): Promise<boolean> {
    if (this.#lines.length === 0) return false;
    let timer: NodeJS.Timeout | undefined;
    const due = new Promise<boolean>((resolve) => {
      timer = setTimeout(resolve, Math.max(this.#endMs - performance.now(), 0), true);
    });
    return await Promise.race([read.then(() => false), due]).finally(() => clearTimeout(timer));
  }
}

/** Yields the lines before a bad one, and then throws. A read may be pending at a yield, so the caller closes the input. */
export async function* fullBatches(
  reads: AsyncIterator<readonly BodyLine[]>,
  { countMax, isLive }: { readonly countMax: number; readonly isLive: boolean },
): AsyncGenerator<Line[]> {
  const batch = new OpenBatch();
  try {
    for (;;) {
      const read = reads.next();
      if (isLive && (await batch.isDueBefore(read))) yield batch.take();
      const { done, value } = await read;
      if (done) break;
      yield* batch.add(value, countMax);
    }
  } catch (error) {
    if (error instanceof LineError) yield batch.take();
    throw error;
  }
  yield batch.take();
}
