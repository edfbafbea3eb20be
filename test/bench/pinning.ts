/**
 * Pins servers to one core and this program to another. The rate of one connection differs threefold between two
 * idle cores and a shared one, so unpinned results are not comparable.
 */
import { execFileSync } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { pid } from 'node:process';

const [SERVER_CORE, CLIENT_CORE] = ['0', '1'];

export interface Pinning {
  /** The prefix for a server's command. */
  readonly under: readonly string[];
  readonly text: string;
}

/** Pins this process immediately. */
export function pinSides(): Pinning {
  if (availableParallelism() < 2) return { under: [], text: 'one core, shared by both sides' };
  try {
    execFileSync('taskset', ['-a', '-cp', CLIENT_CORE, String(pid)], { stdio: 'ignore' });
  } catch {
    return { under: [], text: 'not pinned, since taskset is missing' };
  }
  return { under: ['taskset', '-c', SERVER_CORE], text: 'servers on one core, clients on another' };
}
