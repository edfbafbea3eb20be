/**
 * Named publishers that send one request at a time and retry until it is acknowledged. They sometimes resend an old
 * request, or one that is partly new.
 */
import type { CommitOutcome } from '../../../lib/core/log/commit-batch.ts';
import type { PublisherName } from '../../../lib/core/log/ids.ts';
import { publisherName } from '../../support/batches.ts';
import { publish } from '../oracle/check-outcomes.ts';
import type { Request } from '../oracle/oracle.ts';
import { newStreamId } from './new-stream-id.ts';
import type { Stage } from './stage.ts';

const COUNT_END = 3;
const GAP_END = 3;
/** After this many timeouts a publisher stops, because it must not continue with higher ids. */
const REPEATS_MAX = 40;

interface Publisher {
  readonly name: PublisherName;
  readonly epoch: number | undefined;
  /** The acknowledged ids, in ascending order. */
  readonly stored: number[];
}

/** The named publishers share one commit. */
export async function writeNamed(stage: Stage, names: readonly string[]): Promise<void> {
  const { chance } = stage;
  const epoch = chance.percent(20) ? chance.below(2) : undefined;
  const publishers: Publisher[] = names.map((name) => ({
    name: publisherName(name),
    epoch,
    stored: [],
  }));
  const stream = stage.stream();
  for (let requests = 1 + chance.below(4); requests > 0; requests--) {
    const wanted = publishers.map((publisher) => nextRequest(stage, publisher));
    const isStored = await sendUntilStored(
      stage,
      wanted.map((request) => ({ ...request, stream })),
    );
    if (!isStored) return;
    for (const [at, { ids }] of wanted.entries()) {
      const stored = publishers[at]?.stored;
      stored?.push(...ids.filter((id) => !stored.includes(id)));
    }
  }
}

interface NamedRequest {
  readonly name: PublisherName;
  readonly epoch: number | undefined;
  readonly ids: readonly number[];
}

function nextRequest({ chance }: Stage, { name, epoch, stored }: Publisher): NamedRequest {
  const repeated = chance.percent(25) ? stored.slice(stored.length - chance.below(3)) : [];
  let id = stored.at(-1) ?? 0;
  const ids = Array.from({ length: 1 + chance.below(COUNT_END) }, () => {
    id += chance.percent(70) ? 1 : 1 + chance.below(GAP_END);
    return id;
  });
  const isOldOnly = repeated.length > 0 && chance.percent(40);
  return { name, epoch, ids: isOldOnly ? repeated : [...repeated, ...ids] };
}

async function sendUntilStored(
  stage: Stage,
  wanted: readonly (NamedRequest & Pick<Request, 'stream'>)[],
): Promise<boolean> {
  const { chance, oracle } = stage;
  for (let repeats = 0; repeats < REPEATS_MAX; repeats++) {
    const isAlone = wanted.length === 1;
    const requests = await Promise.all(wanted.map((one) => requestOf(stage, one, isAlone)));
    const heard = await stage.call(({ log }) => publish(oracle, log, requests));
    if (heard.kind === 'answer') {
      if (heard.result.every(isKept)) return true;
      if (heard.result.some(isFinal)) return false;
    }
    await stage.pause(chance.below(500));
  }
  return false;
}

async function requestOf(
  stage: Stage,
  { stream, name, epoch, ids }: NamedRequest & Pick<Request, 'stream'>,
  isAlone: boolean,
): Promise<Request> {
  const { chance } = stage;
  const heard = chance.percent(20) ? await stage.call(({ log }) => log.tail(stream)) : undefined;
  const tail = heard?.kind === 'answer' ? heard.result : undefined;
  return {
    stream,
    count: ids.length,
    timeMs: stage.nowMs(),
    publisher: { name, ids, ...(epoch !== undefined && { epoch }) },
    ...(chance.percent(50) && { createAs: newStreamId(stage) }),
    // In a shared commit, only the first append could meet an expected offset.
    ...(tail && isAlone && chance.percent(40) && { expectedOffset: tail.next }),
    ...(tail?.fencingToken !== undefined && { fencingToken: tail.fencingToken }),
  };
}

function isKept({ kind }: CommitOutcome): boolean {
  return kind !== 'reject';
}

/** Retrying cannot help after a newer epoch or a missing stream. */
function isFinal(outcome: CommitOutcome): boolean {
  return outcome.kind === 'reject' && outcome.code === 'publisher_fenced';
}
