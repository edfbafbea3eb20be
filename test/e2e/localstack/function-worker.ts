/** An instance of a function for launch.py. Reads invocations as lines, and writes results to the descriptor in its argument. */
import './localhost-names.mjs';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { extname, resolve } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';

const { _HANDLER = '', AWS_LAMBDA_FUNCTION_NAME, AWS_LAMBDA_FUNCTION_TIMEOUT } = process.env;
const suffix = extname(_HANDLER);
const exported = createRequire(import.meta.url)(resolve(_HANDLER.slice(0, -suffix.length)));

async function invoke(invocation: Record<string, string>): Promise<unknown> {
  const deadlineMs = Date.now() + Number(AWS_LAMBDA_FUNCTION_TIMEOUT) * 1_000;
  return await exported[suffix.slice(1)](JSON.parse(invocation['payload'] || '{}'), {
    awsRequestId: invocation['invoke-id'],
    functionName: AWS_LAMBDA_FUNCTION_NAME,
    invokedFunctionArn: invocation['invoked-function-arn'],
    getRemainingTimeInMillis: () => deadlineMs - Date.now(),
  });
}

function respond(isError: boolean, value: unknown): void {
  const result = { isError, payload: JSON.stringify(value ?? null) };
  writeFileSync(Number(process.argv[2]), `${JSON.stringify(result)}\n`);
}

createInterface({ input: process.stdin })
  .on('line', (line) =>
    invoke(JSON.parse(line)).then(
      (value) => respond(false, value),
      (error: Error) => respond(true, { errorType: error.name, errorMessage: error.message }),
    ),
  )
  // LocalStack has ended.
  .on('close', () => process.exit());
