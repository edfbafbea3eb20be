/** Keeps many object requests open, because a single message is an object of its own and a page can have hundreds. */
import { assert } from '../../core/assert.ts';

/** Enough to keep one core busy. Each needs a connection, whose handshake costs as much CPU time as several requests. */
export const WINDOW_OBJECTS = 32;
/** A read gets this many even if other reads fill the window. */
export const SHARE_OBJECTS = 16;
/** Per read. A larger object is requested alone. */
export const WINDOW_BYTES = 16 * 1024 * 1024;

/** Shared by all reads of a process. */
export class ReadWindow {
  readonly #memoryShare: number;
  #open = 0;

  constructor(memoryShare = 1) {
    this.#memoryShare = memoryShare;
  }

  /**
   * Yields the results in order. Any response starts the next request, so a slow one holds up no other. Requests end
   * with the iteration.
   */
  async *load<Ref extends { readonly bytes: number }, Loaded>(
    refs: readonly Ref[],
    request: (ref: Ref) => Promise<Loaded>,
    bytesMax: number = WINDOW_BYTES,
  ): AsyncGenerator<readonly [Ref, Loaded]> {
    const started: (Promise<Loaded> | undefined)[] = [];
    let open = 0;
    /** Requested and not yet yielded. */
    let bytes = 0;
    let isEnded = false;
    const hasRoom = (ref: Ref) =>
      (bytes === 0 || bytes + ref.bytes <= bytesMax * this.#memoryShare) &&
      (open < SHARE_OBJECTS || this.#open < WINDOW_OBJECTS);
    const release = () => {
      open--;
      this.#open--;
      fill();
    };
    const fill = () => {
      for (let ref = refs[started.length]; ref && !isEnded && hasRoom(ref); ) {
        const loading = request(ref);
        open++;
        this.#open++;
        bytes += ref.bytes;
        ref = refs[started.push(loading)];
        loading.then(release, () => {
          isEnded = true;
          release();
        });
      }
    };
    try {
      fill();
      for (const [at, ref] of refs.entries()) {
        const loading = started[at];
        assert(loading !== undefined, 'the window has not reached the next object');
        // Otherwise a packer would hold all of its input.
        started[at] = undefined;
        yield [ref, await loading];
        bytes -= ref.bytes;
        fill();
      }
    } finally {
      isEnded = true;
    }
  }
}
