/** Implements Table and Objects with the AWS SDK. Clients are created on the first call. */
import type { InvokeAssist } from '../../../ports/assistants.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Meter } from '../../../ports/meter.ts';
import type { Random } from '../../../ports/random.ts';
import type { Objects } from '../shared/objects.ts';
import type { Table } from '../shared/table.ts';
import { createAwsCalls, type RetryLimits } from './aws-call.ts';
import { type AwsSettings, createAwsClients, settingsFor } from './aws-clients.ts';
import { createAwsMetrics } from './aws-metrics.ts';
import { createDynamoTable } from './dynamo-table.ts';
import { createInvoke, createInvokeAssist } from './invoke-function.ts';
import { createS3Objects, type S3Options } from './s3-objects.ts';

export interface AwsOptions extends AwsSettings {
  readonly bucket: string;
  readonly table: string;
  readonly meter: Meter;
  readonly clock: Clock;
  /** For retry jitter. */
  readonly random: Random;
  readonly retries?: RetryLimits | undefined;
}

export interface Aws {
  readonly table: Table;
  readonly objects: Objects;
  /** Another table of the same account and region. */
  tableNamed(name: string): Table;
  /** For the calls to the bucket that only a repair makes. */
  readonly s3: S3Options;
  /** Returns a function that invokes the Lambda function asynchronously. */
  invoke(functionName: string): (event?: string) => Promise<void>;
  invokeAssist(functionName: string): InvokeAssist;
  throttledMs(only?: 'read'): number;
  tableTimeMs(): number;
  /** Closes connections and fails requests that are waiting to retry. */
  close(): void;
}

export function createAws(options: AwsOptions): Aws {
  const { bucket, table, meter, clock, random, retries } = options;
  const { region, endpoint } = settingsFor(options, 'lambda');
  const clients = createAwsClients(options, clock);
  const metrics = createAwsMetrics(meter);
  const calls = createAwsCalls({ clock, random, metrics, retries });
  const s3 = { client: clients.s3, bucket, calls, metrics, clock };
  const tableNamed = (name: string): Table =>
    createDynamoTable({ client: clients.dynamodb, table: name, calls, metrics });
  const lambda = {
    region,
    ...(endpoint !== undefined && { endpoint }),
    credentials: clients.credentials,
  };
  return {
    table: tableNamed(table),
    tableNamed,
    objects: createS3Objects(s3),
    s3,
    invoke: (functionName) => createInvoke({ functionName, ...lambda }),
    invokeAssist: (functionName) => createInvokeAssist({ functionName, ...lambda }),
    throttledMs: calls.throttledMs,
    tableTimeMs: clients.tableTimeMs,
    close() {
      calls.close();
      clients.close();
    },
  };
}
