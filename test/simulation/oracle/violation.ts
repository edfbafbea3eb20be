/** A broken invariant, with its evidence. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly invariant: string;

  constructor(invariant: string, what: string) {
    super(`${invariant}: ${what}`);
    this.invariant = invariant;
  }
}

export function demand(
  holds: boolean,
  invariant: string,
  what: () => string,
): asserts holds is true {
  if (!holds) throw new Violation(invariant, what());
}

/** Finds the violation among an error's causes, if there is one. */
export function violationIn(error: unknown): Violation | undefined {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    if (cause instanceof Violation) return cause;
  }
  return undefined;
}
