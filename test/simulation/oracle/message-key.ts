/** Rotates through three keys, so that most claims contain several messages with one key. */
export function keyOfMessage(at: number): string {
  return `k${at % 3}`;
}
