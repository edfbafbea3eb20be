/** Stored data failed validation. The message names the data, never a file path. */

export class CorruptChunk extends Error {
  override readonly name = 'CorruptChunk';
}

/** Treats any error in decoding stored bytes as corruption. */
export function asCorrupt(cause: unknown, label: string): CorruptChunk {
  const reason = cause instanceof Error ? cause.message : String(cause);
  return new CorruptChunk(`${label}: ${reason}`, { cause });
}
