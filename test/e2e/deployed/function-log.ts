/**
 * Reads what the deployed functions log. The emulator's `LogResult` and CloudWatch Logs are not used: they wait only a
 * few milliseconds for a worker's output, so on a busy machine they can lack an invocation's last lines.
 */
import { readFileSync, statSync } from 'node:fs';
import { STACK } from '../../../scripts/local/deploy.ts';

export type LogLine = Record<string, unknown>;

/** Returns a function that gives Varve's own lines, logged by the named function since this call. */
export function watchLog(logFile: string): (name: string) => LogLine[] {
  const start = statSync(logFile).size;
  return (name) => {
    const prefix = `[${STACK}-${name}] `;
    const lines = readFileSync(logFile).subarray(start).toString().split('\n');
    // The last part is empty, or a line that is being written.
    return lines
      .slice(0, -1)
      .filter((line) => line.startsWith(`${prefix}{"level"`))
      .map((line) => JSON.parse(line.slice(prefix.length)));
  };
}
