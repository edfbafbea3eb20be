/**
 * The binary form of a receive response, which carries the messages as they are stored (SPEC S55).
 *
 *   JSON text | 0x00 | frames with positions (wire/frame)
 *
 * The JSON has the fields of the JSON form, with {@link ClaimCounts} in place of `messages`.
 */

export const BINARY_CLAIM_TYPE = 'application/vnd.varve.claim';

/** Cannot occur in JSON text. */
export const JSON_END = 0x00;

export interface ClaimCounts {
  /** The messages in the frames, which reveals a truncation at the end of a frame. */
  readonly count: number;
  /** Every other message is on its first attempt, and was never delayed. */
  readonly redeliveries: readonly {
    readonly offset: number;
    readonly attempt: number;
    readonly delays: number;
  }[];
}

/** A response that is only JSON has no `frames`. */
export function splitClaim(bytes: Uint8Array): {
  readonly json: Uint8Array;
  readonly frames?: Uint8Array;
} {
  const end = bytes.indexOf(JSON_END);
  return end < 0
    ? { json: bytes }
    : { json: bytes.subarray(0, end), frames: bytes.subarray(end + 1) };
}
