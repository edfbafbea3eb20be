/** `npm run upgrade`: raises a table to this build's layout and reports its state. */

import process from 'node:process';
import { parseArgs } from 'node:util';
import { createLayoutClient, describeFailure, describeLayout } from './aws/sdk/layout-client.ts';
import { proxyConfig } from './aws/sdk/proxy-config.ts';
import { UPGRADE_FLAGS, UPGRADE_USAGE } from './config/flags.ts';
import { withProxyAdvice } from './core/outgoing-proxy.ts';
import { printable, printableLines } from './core/quote.ts';
import { layoutJson } from './http/system/layout-json.ts';
import { createPrometheusMeter } from './http/system/prometheus-meter.ts';

function parseOptions() {
  const { values } = parseArgs({ options: UPGRADE_FLAGS });
  if (values.help) return undefined;
  const { table = process.env['VARVE_TABLE'], region = process.env['AWS_REGION'] } = values;
  if (!table)
    throw new Error(
      '--table is required: the DynamoDB table, such as varve-prod. A data folder is upgraded when the server starts',
    );
  if (!region) throw new Error('--region or AWS_REGION is required');
  return { ...values, table, region };
}

function warn(message: string): void {
  process.stderr.write(`varve upgrade: ${printable(message)}\n`);
}

async function main(): Promise<void> {
  const options = parseOptions();
  if (options === undefined) return void process.stdout.write(UPGRADE_USAGE);
  const { table, region, status, json } = options;
  const config = { region, ...proxyConfig(process.env) };
  const client = createLayoutClient(table, config, createPrometheusMeter());
  try {
    const state = await (status ? client.read() : client.upgrade());
    const report = json
      ? JSON.stringify({ table, layout: state === undefined ? null : layoutJson(state) })
      : describeLayout(table, state);
    process.stdout.write(`${printableLines(report)}\n`);
  } catch (error) {
    const failure = `cannot use table ${table} in ${region}: ${describeFailure(error)}`;
    warn(withProxyAdvice(failure, error, process.env));
    process.exitCode = 1;
  } finally {
    client.close();
  }
}

main().catch((error: unknown) => {
  warn(error instanceof Error ? error.message : String(error));
  process.exitCode = 2;
});
