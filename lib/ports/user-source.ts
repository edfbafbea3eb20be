/** The source of the users who log in with a password. */

export interface UserSource {
  /** Resolves to the text of the users file. */
  load(): Promise<string>;
  /** Slow by design, but never blocks the event loop. A mismatch takes as long without a hash as with one. */
  matches(password: string, hash: string | undefined): Promise<boolean>;
  /** Quick, and true only for a generated secret, which is too long to guess. */
  matchesSecret(password: string, hash: string | undefined): boolean;
}
