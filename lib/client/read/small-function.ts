/** Detects a Lambda function in which the client must not trade memory for speed. */

/** A smaller function has no memory to spare, and too little CPU time to decode pages any faster. */
const FUNCTION_MEMORY_MB_MIN = 256;

interface Host {
  readonly process?: { readonly env?: Readonly<Record<string, string | undefined>> };
}

export function isSmallFunction(): boolean {
  try {
    const memoryMb = (globalThis as Host).process?.env?.['AWS_LAMBDA_FUNCTION_MEMORY_SIZE'];
    return Number(memoryMb) < FUNCTION_MEMORY_MB_MIN;
  } catch {
    // Deno refuses to read the environment without a permission.
    return false;
  }
}
