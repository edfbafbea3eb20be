/** A wrong argument or file of a command, which ends it with the exit code for usage. */
export class UsageError extends Error {}
