/** Wraps the super stream store. Each response must match its state at some moment during the call. */
import type { SuperStreams } from '../../../lib/ports/super-streams.ts';
import type { Oracle } from './oracle.ts';
import { demand } from './violation.ts';

export function watchedSuperStreams(superStreams: SuperStreams, oracle: Oracle): SuperStreams {
  const { superStreams: stored } = oracle;
  return {
    ...superStreams,
    async load(name) {
      const begunAt = oracle.visibleMoment;
      const entry = await superStreams.load(name);
      const isRight = stored.wasSo(begunAt, (records) => {
        const there = records.get(name);
        const id = there?.state === 'live' ? there.entry.superStreamId : undefined;
        return id === entry?.superStreamId;
      });
      demand(isRight, 'SUPER_STREAM_NEVER_SO', () => `${name} is ${entry?.superStreamId}`);
      return entry;
    },
    async create(entry) {
      const begunAt = oracle.visibleMoment;
      const creation = await superStreams.create(entry);
      const { kind } = creation;
      const isThere = kind === 'created' || kind === 'exists';
      const isRight =
        !isThere || stored.wasSo(begunAt, (records) => records.get(entry.name)?.state === 'live');
      demand(isRight, 'SUPER_STREAM_NOT_CREATED', () => `${entry.name}: ${kind}`);
      return creation;
    },
    async remove(name) {
      const begunAt = oracle.visibleMoment;
      const removal = await superStreams.remove(name);
      const isGone = removal.kind !== 'remaining';
      const isRight =
        !isGone || stored.wasSo(begunAt, (records) => records.get(name)?.state !== 'live');
      demand(isRight, 'SUPER_STREAM_NOT_REMOVED', () => `${name}: ${removal.kind}`);
      return removal;
    },
  };
}
