/** Chooses the mutations that CI runs. The choice depends only on the commit. */
import { execFileSync } from 'node:child_process';
import type { Mutation } from './mutation.ts';

const ROTATION_COMMITS = 10;

export interface Changes {
  readonly commitCount: number;
  readonly files: readonly string[];
  /** The changed lines of the mutations and their pinned seeds. */
  readonly definitions: string;
}

export function changesSince(base: string): Changes {
  const cwd = new URL('../../..', import.meta.url);
  const git = (...args: string[]) => execFileSync('git', args, { cwd, encoding: 'utf8' });
  return {
    commitCount: Number(git('rev-list', '--count', 'HEAD')),
    files: git('diff', '--name-only', base, '--').split('\n'),
    definitions: git('diff', '--unified=0', base, '--', import.meta.dirname),
  };
}

/** The mutations that are new or patch a changed file, and those whose turn it is. */
export function sample<One extends Pick<Mutation, 'name' | 'patches'>>(
  mutations: readonly One[],
  { commitCount, files, definitions }: Changes,
): One[] {
  const names = new Set(definitions.split(/['"]/));
  return mutations.filter(
    ({ name, patches }, index) =>
      (index + commitCount) % ROTATION_COMMITS === 0 ||
      names.has(name) ||
      patches.some(({ file }) => files.includes(file)),
  );
}
