/** `varve smoke`: a short check of a running deployment that deletes the streams it creates. */

import process from 'node:process';
import { withProxyAdvice } from '../../core/outgoing-proxy.ts';
import { printableLines } from '../../core/quote.ts';
import type { Address } from '../shared/address.ts';
import { describeError, interruptSignal, untilAborted } from '../shared/interruption.ts';
import { CHECKS, type Check, Skipped } from './checks.ts';
import { Target } from './target.ts';

interface SmokeOptions {
  readonly address: Address;
  /** For each check. */
  readonly timeoutSeconds: number;
  readonly json: boolean;
}

interface Run {
  log(line: string): void;
  readonly target: Target;
  readonly timeoutSeconds: number;
  readonly interrupt: AbortSignal;
}

/** Returns the exit code. */
export async function runSmoke(options: SmokeOptions): Promise<number> {
  try {
    return await runChecks(options, interruptSignal());
  } catch (error) {
    console.error(
      `smoke: ${printableLines(withProxyAdvice(describeError(error), error, process.env))}`,
    );
    return 2;
  }
}

async function runChecks(
  { address, timeoutSeconds, json }: SmokeOptions,
  interrupt: AbortSignal,
): Promise<number> {
  const log = (line: string) => (json ? console.error : console.log)(printableLines(line));
  await using target = new Target(address, 'smoke');
  const { service } = target.address;
  log(`${target.address.url}, ${service ? `signed for ${service}` : 'unsigned'}`);
  await untilAborted(target.checkAccess(), interrupt);
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for (const check of CHECKS)
    counts[await runCheck(check, { target, timeoutSeconds, interrupt, log })]++;
  log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
  if (json) console.log(JSON.stringify(counts));
  return counts.failed === 0 ? 0 : 1;
}

async function runCheck(
  { name, hint, run }: Check,
  { target, timeoutSeconds, interrupt, log }: Run,
): Promise<'passed' | 'failed' | 'skipped'> {
  const startMs = performance.now();
  const end = new AbortController();
  const signal = AbortSignal.any([end.signal, interrupt]);
  const timeout = new Error(`timed out after ${timeoutSeconds} s`);
  const timer = setTimeout(() => end.abort(timeout), timeoutSeconds * 1_000);
  try {
    const stream = await untilAborted(target.create('streams', name.replaceAll(' ', '-')), signal);
    await untilAborted(run({ target, stream: `streams/${stream}`, signal }), signal);
    log(`ok    ${name} (${Math.round(performance.now() - startMs)} ms)`);
    return 'passed';
  } catch (error) {
    interrupt.throwIfAborted();
    if (error instanceof Skipped) {
      log(`skip  ${name}: ${error.message}`);
      return 'skipped';
    }
    log(`FAIL  ${name}: ${describeError(error)}\n      ${hint}`);
    return 'failed';
  } finally {
    clearTimeout(timer);
    end.abort();
  }
}
