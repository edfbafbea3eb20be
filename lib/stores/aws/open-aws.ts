/** Opens the store on one bucket and one table, without sending a request. */
import { createHash } from 'node:crypto';
import type { AutoExpress } from '../../core/log/auto-express-setting.ts';
import type { InvokeAssist } from '../../ports/assistants.ts';
import type { DirectReads } from '../../ports/direct-reads.ts';
import type { Maintenance } from '../../ports/maintenance.ts';
import type { StoreDependencies, StorePorts } from '../../ports/store-ports.ts';
import type { Waker } from '../../ports/waker.ts';
import { createLocalWaker } from '../../system/local-waker.ts';
import { createAwsStore } from './aws-store.ts';
import type { WakeFlags } from './delayed/wake-deliverer.ts';
import { createPollingWaker } from './read/polling-waker.ts';
import { createAdmission } from './restore/admit-process.ts';
import { ReplacementGuard } from './restore/guard-replaced.ts';
import { plainTableName } from './restore/table-standing.ts';
import type { AwsSettings } from './sdk/aws-clients.ts';
import { createAws } from './sdk/create-aws.ts';
import { guardLayout } from './shared/table-layout.ts';
import { showLayout } from './store-metrics.ts';

export interface AwsLocation extends AwsSettings {
  readonly bucket: string;
  readonly table: string;
  /** The Lambda function to invoke when a delayed message is due soon. */
  readonly deliverFunction?: string;
  /** The Lambda function that runs push runners. Without one, this process runs them. */
  readonly pushFunction?: string;
  /** The Lambda function that takes over parts of a scheduled run. */
  readonly assistFunction?: string;
  readonly pushInvocations?: number;
  readonly autoExpress?: AutoExpress;
  readonly undeleteDays?: number;
  /** The capacity of a provisioned table. */
  readonly tableWriteUnits?: number;
  /** Set in a function. */
  readonly memoryMb?: number;
}

export interface OpenedAws extends StorePorts {
  readonly wakeFlags: WakeFlags;
  readonly waker: Waker;
  readonly maintenance: Maintenance;
  readonly invokeAssist: InvokeAssist | undefined;
  readonly directReads: DirectReads;
  /** Each rejects if its resource is missing or unusable. */
  readonly probes: { bucket(): Promise<unknown>; table(): Promise<unknown> };
  close(): Promise<void>;
}

export function openAws(location: AwsLocation, dependencies: StoreDependencies): OpenedAws {
  const aws = createAws({ ...location, ...dependencies });
  const { table: unguarded, objects, invoke, throttledMs, close } = aws;
  const { clock, random, telemetry } = dependencies;
  const name = plainTableName(location.table);
  const { bucket, region } = location;
  const isFunction = dependencies.pauseMsMax === 0;
  const nowMs = (): number => aws.tableTimeMs() || clock.nowMs();
  const pair = { name, bucket, region, table: unguarded, objects, clock };
  const admit = createAdmission({ ...pair, random, nowMs, isFunction });
  const address = { table: location.table, region };
  const { table, layout, check, lastState } = guardLayout(unguarded, clock, { address, admit });
  showLayout(dependencies.meter, lastState);
  const guard = new ReplacementGuard({ ...pair, layoutItem: check }, telemetry);
  const { deliverFunction, pushFunction, assistFunction } = location;
  const invokeAssist = assistFunction === undefined ? undefined : aws.invokeAssist(assistFunction);
  const wakeDeliverer = deliverFunction === undefined ? undefined : invoke(deliverFunction);
  const invokePush = pushFunction === undefined ? undefined : invoke(pushFunction);
  const { versions, ...store } = createAwsStore({
    table,
    layout,
    objects: guard.objects,
    ...dependencies,
    ...(wakeDeliverer && { wakeDeliverer }),
    invokeRunner: invokePush && ((event) => invokePush(JSON.stringify(event))),
    pushInvocations: location.pushInvocations,
    autoExpress: location.autoExpress,
    undeleteDays: location.undeleteDays,
    mayBeProvisioned: !isFunction || location.tableWriteUnits !== undefined,
    memoryMb: location.memoryMb,
    // Archives store this. It is a digest because any caller may read it.
    copyId: createHash('sha256').update(`${name}/${bucket}`).digest('hex'),
    stage: isFunction ? { table: name, bucket } : undefined,
    throttledMs,
    tableTimeMs: aws.tableTimeMs,
  });
  const waker = createPollingWaker({
    local: createLocalWaker(),
    clock: dependencies.clock,
    versions,
  });
  // No object has this prefix, so the response is small.
  const probes = { bucket: () => objects.list({ prefix: 'probe/' }), table: check };
  const maintenance = guard.around(store.maintenance);
  return { ...store, maintenance, invokeAssist, waker, probes, close: async () => close() };
}
