/** How the capacity of a provisioned table limits the assistants of a run (SPEC AS3). */

/** More assistants would only compete for the table's capacity. */
export const WRITE_UNITS_PER_ASSISTANT = 500;

export function assistantsWithin(tableWriteUnits: number): number {
  return Math.floor(tableWriteUnits / WRITE_UNITS_PER_ASSISTANT);
}
