/** `varve upgrade`: raises a table to this build's layout and reports its state. */

import process from 'node:process';
import { describeLayout } from '../../core/layout.ts';
import { withProxyAdvice } from '../../core/outgoing-proxy.ts';
import { printable, printableLines } from '../../core/quote.ts';
import { layoutJson } from '../../protocols/http/system/layout-json.ts';
import { createLayoutClient, describeFailure } from '../../stores/aws/sdk/layout-client.ts';
import { proxyConfig } from '../../stores/aws/sdk/proxy-config.ts';
import { createPrometheusMeter } from '../../system/prometheus-meter.ts';

export interface UpgradeOptions {
  readonly table: string;
  readonly region: string;
  readonly status?: boolean;
  readonly json?: boolean;
}

function warn(message: string): void {
  process.stderr.write(`varve upgrade: ${printable(message)}\n`);
}

/** Returns the exit code. */
export async function runUpgrade({ table, region, status, json }: UpgradeOptions): Promise<number> {
  const config = { region, ...proxyConfig(process.env) };
  const client = createLayoutClient(table, config, createPrometheusMeter());
  try {
    const state = await (status ? client.read() : client.upgrade());
    const report = json
      ? JSON.stringify({ table, layout: state === undefined ? null : layoutJson(state) })
      : describeLayout({ table, region }, state);
    process.stdout.write(`${printableLines(report)}\n`);
    return 0;
  } catch (error) {
    const failure = `cannot use table ${table} in ${region}: ${describeFailure(error)}`;
    warn(withProxyAdvice(failure, error, process.env));
    return 1;
  } finally {
    client.close();
  }
}
