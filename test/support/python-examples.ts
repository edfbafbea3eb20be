/** Runs the Python programs of docs/http.md, with real events as their input. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { ROOT } from '../../scripts/local/tools.ts';
import { temporaryFolder } from './temporary-folder.ts';

export interface Quake {
  readonly id: string;
}

export interface PythonProcess {
  readonly child: ChildProcess;
  /** Null after a signal. */
  readonly exitCode: Promise<number | null>;
  /** The complete lines of its standard output so far. */
  lines(): string[];
  errors(): string;
}

export const EXAMPLES = join(ROOT, 'examples');
export const QUAKES: readonly Quake[] = JSON.parse(
  readFileSync(join(ROOT, 'node_modules/vega-datasets/data/earthquakes.json'), 'utf8'),
).features;

/** The process ends with the test. */
export function startPython(args: readonly string[], env: NodeJS.ProcessEnv): PythonProcess {
  const child = spawn('python3', ['-B', ...args], {
    cwd: EXAMPLES,
    env: { PATH: process.env['PATH'], HOME: process.env['HOME'], ...env },
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const output: string[] = [];
  const errors: string[] = [];
  child.stdout.setEncoding('utf8').on('data', (text) => output.push(text));
  child.stderr.setEncoding('utf8').on('data', (text) => errors.push(text));
  return {
    child,
    exitCode: once(child, 'close').then(([code]) => code),
    lines: () => output.join('').split('\n').slice(0, -1),
    errors: () => errors.join(''),
  };
}

export async function succeeded(program: PythonProcess): Promise<PythonProcess> {
  expect(await program.exitCode, program.errors()).toBe(0);
  return program;
}

/** Returns the path of a file for producer.py, which is removed with the test. */
export function eventFile(events: readonly object[]): string {
  const folder = temporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const file = join(folder.path, 'events.jsonl');
  writeFileSync(file, events.map((event) => JSON.stringify(event)).join('\n'));
  return file;
}

/** The events that consumer.py has handled so far. */
export function handledBy(consumer: PythonProcess): Quake[] {
  return consumer.lines().map((line) => JSON.parse(line).json);
}
