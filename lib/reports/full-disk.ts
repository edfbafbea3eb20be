/** Explains a full disk, and what keeps its largest streams and queues from shrinking (SPEC FD31, FD33). */
import type {
  Client,
  DiskState,
  QueueInfo,
  StreamInfo,
  UnfinishedMessage,
} from '../client/connect.ts';
import type { Finding, Remedy } from './diagnosis.ts';
import { loadEach, optional } from './loading.ts';
import { finishingRemedy, removingRemedies, waitClause } from './storage.ts';
import { bytes, plural } from './units.ts';

type Resource = StreamInfo | QueueInfo;

const LARGEST_MAX = 3;
/** A resource below this share of the largest one is not worth its lines. */
const SHARE_MIN = 1 / 10;

export async function loadFullDisk(client: Client): Promise<DiskState | undefined> {
  const disk = await optional(client.service.disk());
  return disk && disk.needed_bytes > 0 ? disk : undefined;
}

export function diagnoseDisk(disk: DiskState): Finding {
  const { refuses_publishes: refusesPublishes, dead_letters: deadLetters, complete } = disk;
  const size = disk.refused_bytes === undefined ? '' : ` of ${bytes(disk.refused_bytes)}`;
  const waiting = `${complete ? '' : 'at least '}${plural(deadLetters, 'dead letter')}`;
  const effects = [
    ...(refusesPublishes ? [`publishes${size} are refused`] : []),
    ...(deadLetters > 0 ? [`${waiting} cannot be stored yet`] : []),
  ];
  const advice = `The disk is full, with ${bytes(disk.free_bytes)} left: ${effects.join(', and ')}; nothing is lost`;
  const neededMib = Math.ceil(disk.needed_bytes / 2 ** 20);
  const space = `${complete ? 'about' : 'more than'} ${neededMib} MiB`;
  const text = `Free or add ${space} on the disk of the data folder, and more for what is published next`;
  return {
    tone: refusesPublishes ? 'bad' : 'warn',
    text: 'disk is full',
    advice,
    remedies: [{ text }],
  };
}

function storedBytesOf(resource: Resource): number {
  return 'retained_bytes' in resource ? resource.retained_bytes : resource.bytes;
}

/** Leaves out those with an excess, which have their own notice. */
export function diagnoseLargest(
  client: Client,
  resources: readonly Resource[],
): Promise<Finding[]> {
  const largest = [...resources]
    .sort((one, other) => storedBytesOf(other) - storedBytesOf(one))
    .slice(0, LARGEST_MAX);
  const bytesMin = Math.max(...largest.map(storedBytesOf)) * SHARE_MIN;
  const notable = largest.filter((resource) => storedBytesOf(resource) > bytesMin);
  return loadEach(notable, undefined, async (resource) => {
    const { name } = resource;
    const handle = 'retained_bytes' in resource ? client.queue(name) : client.stream(name);
    // The row of a damaged resource reports the damage.
    const state = await handle.retention().catch(() => undefined);
    if (state === undefined || state.excess) return undefined;
    return diagnoseSize(resource, state.unfinished);
  });
}

function diagnoseSize(resource: Resource, unfinished: readonly UnfinishedMessage[]): Finding {
  const isQueue = 'retained_bytes' in resource;
  const size = `${resource.name} stores ${bytes(storedBytesOf(resource))}`;
  const rule = isQueue
    ? 'a queue frees storage only up to its oldest unsettled message'
    : ruleOf(resource);
  const remedies = [
    ...unfinished.map((message) => finishingRemedy(resource, message)),
    ...(isQueue
      ? removingRemedies(resource, unfinished[0])
      : segmentRemedies(resource, unfinished)),
  ];
  const advice = [size, rule, ...unfinished.map(waitClause)].join('; ');
  return { tone: 'warn', text: 'is large', advice, remedies, isNotice: true };
}

function ruleOf({ retention, effective_settings: settings }: StreamInfo): string {
  if (retention.kept === 'no-limit') return 'it has no limit, so it keeps finished messages too';
  if (retention.kept === 'due') return 'retention is due to free part of that';
  const segment = bytes(Number(settings['segment_max_bytes']?.value));
  return `retention removes only whole segments that are beyond its limit, of up to ${segment} each (segment_max_bytes)`;
}

/** A trim frees space only if it covers a whole segment. */
function segmentRemedies(
  { name, retention: { oldest, kept } }: StreamInfo,
  [first]: readonly UnfinishedMessage[],
): Remedy[] {
  if (!oldest) return [];
  if (first && first.offset < oldest.end) {
    const text =
      'Once those messages are finished, run varve status again; only the trim that it then offers frees space';
    return [...(kept === 'held' ? [] : [{ text }]), ...removingRemedies({ name }, first)];
  }
  return [
    {
      text: `Remove its oldest segment, of ${bytes(oldest.bytes)}, which no group needs, for every reader`,
      command: { action: 'streams trim', names: [name], flags: ['--before', `${oldest.end}`] },
      removesMessages: true,
    },
  ];
}
