/** Starts all contenders. The bare servers are baselines, and missing peers are reported. */
import { type Contender, Missing } from '../contender.ts';
import { BASELINE } from '../rounds.ts';
import { startBare } from './bare.ts';
import { startRedis } from './redis.ts';
import { startVarve } from './varve.ts';

export interface StartOptions {
  readonly folder: string;
  readonly under: readonly string[];
  readonly bodies: readonly (string | Buffer)[];
  readonly withPeers: boolean;
  /** The server of another checkout, which then takes part as a peer. */
  readonly baseline?: string;
}

export interface Field {
  readonly varve: Contender;
  readonly baselines: readonly Awaited<ReturnType<typeof startBare>>[];
  readonly peers: readonly Contender[];
  readonly missing: readonly { readonly name: string; readonly why: string }[];
  /** The data folder and start options for further servers. */
  readonly place: Pick<StartOptions, 'folder' | 'under' | 'bodies' | 'baseline'>;
  end(): Promise<void>;
}

export async function startAll({
  folder,
  withPeers,
  baseline,
  ...options
}: StartOptions): Promise<Field> {
  const started = new AsyncDisposableStack();
  try {
    const varve = await startVarve(folder, options);
    started.defer(() => varve.end());
    const baselines = [];
    for (const kind of ['plain', 'full', 'synced'] as const) {
      const bare = await startBare(folder, { ...options, kind });
      baselines.push(started.adopt(bare, () => bare.end()));
    }
    const peers: Contender[] = [];
    if (baseline) {
      const other = await startVarve(folder, options, { name: BASELINE, entry: baseline });
      peers.push(started.adopt(other, () => other.end()));
    }
    const missing: { name: string; why: string }[] = [];
    if (withPeers) {
      try {
        const peer = await startRedis(folder, options);
        started.defer(() => peer.end());
        peers.push(peer);
      } catch (error) {
        if (!(error instanceof Missing)) throw error;
        missing.push({ name: 'Redis', why: error.message });
      }
    }
    const place = { folder, baseline, ...options };
    return {
      varve,
      baselines,
      peers,
      missing,
      place,
      end: () => started.disposeAsync(),
    };
  } catch (error) {
    await started.disposeAsync();
    throw error;
  }
}
