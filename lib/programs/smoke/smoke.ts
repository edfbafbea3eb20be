/** `npm run smoke -- URL`: a short check of a running deployment that deletes the streams it creates. */

import process from 'node:process';
import { parseArgs } from 'node:util';
import { parseAddress } from '../../cli/shared/address.ts';
import { withProxyAdvice } from '../../core/outgoing-proxy.ts';
import { printableLines } from '../../core/quote.ts';
import { describeError, interruptSignal, untilAborted } from '../command.ts';
import { CHECKS, type Check, Skipped } from './checks.ts';
import { Target } from './target.ts';

const USAGE = `Usage: npm run smoke -- URL [options], or varve smoke [URL] [options]

  --sign SERVICE     sign for lambda or execute-api; automatic for AWS host names
  --timeout SECONDS  limit for each check, default 30
  --json             print JSON

Reads VARVE_URL, and VARVE_TOKEN or VARVE_USERNAME and VARVE_PASSWORD.

Exit code: 0 if no check failed, 1 if one did, 2 if the run or its cleanup could not finish.

Examples:
  varve smoke https://abc.lambda-url.eu-west-1.on.aws`;

interface Run {
  log(line: string): void;
  readonly target: Target;
  readonly timeoutSeconds: number;
  readonly interrupt: AbortSignal;
}

async function main(interrupt: AbortSignal): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      url: { type: 'string', multiple: true, default: [] },
      sign: { type: 'string' },
      json: { type: 'boolean' },
      timeout: { type: 'string', default: '30' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const [url = process.env['VARVE_URL'], ...extra] = [...positionals, ...values.url];
  if (!url || extra.length > 0) throw new Error(`expected one URL\n\n${USAGE}`);
  const timeoutSeconds = Number(values.timeout.replace(/s$/, ''));
  if (!(timeoutSeconds > 0 && timeoutSeconds <= 3_600)) {
    throw new Error('--timeout must be a number of seconds, above 0 and at most 3600');
  }

  const token = process.env['VARVE_TOKEN'];
  const log = (line: string) => (values.json ? console.error : console.log)(printableLines(line));
  await using target = new Target(
    { ...parseAddress(url, values.sign, process.env), ...(token && { token, service: undefined }) },
    'smoke',
  );
  const { service } = target.address;
  log(`${target.address.url}, ${service ? `signed for ${service}` : 'unsigned'}`);
  await untilAborted(target.checkAccess(), interrupt);
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for (const check of CHECKS)
    counts[await runCheck(check, { target, timeoutSeconds, interrupt, log })]++;
  log(`${counts.passed} passed, ${counts.failed} failed, ${counts.skipped} skipped`);
  if (values.json) console.log(JSON.stringify(counts));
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

const code = await main(interruptSignal()).catch((error: unknown) => {
  console.error(
    `smoke: ${printableLines(withProxyAdvice(describeError(error), error, process.env))}`,
  );
  return 2;
});
// A check that timed out may still have a request open.
process.exit(code);
