/** Wraps the catalog and checks its responses. */
import type { Catalog } from '../../../lib/ports/catalog.ts';
import { canonicalText } from '../canonical-text.ts';
import type { Oracle } from './oracle.ts';
import { demand } from './violation.ts';

export function watchedCatalog(catalog: Catalog, oracle: Oracle): Catalog {
  return {
    ...catalog,
    async load(name) {
      const entry = await catalog.load(name);
      if (entry === undefined) return undefined;
      const { settings } = oracle.stored.incarnation(entry.streamId);
      const isRight = canonicalText(settings.get(entry.revision)) === canonicalText(entry.settings);
      demand(isRight, 'SETTINGS_WRONG', () => canonicalText(entry));
      return entry;
    },
    async create(entry) {
      const begunAt = oracle.visibleMoment;
      const call = { resource: entry.name, effect: `create ${entry.streamId}` };
      const isCreated = await oracle.requests.track(call, () => catalog.create(entry));
      const tails = oracle.tailsSince(entry.name, begunAt);
      const isRight = isCreated
        ? tails.some((tail) => tail?.streamId === entry.streamId)
        : tails.some((tail) => tail !== undefined && tail.streamId !== entry.streamId) ||
          oracle.superStreams.wasReserved(entry.name, begunAt);
      demand(isRight, 'CREATED_WRONG', () => `${isCreated}: ${canonicalText(entry)}`);
      return isCreated;
    },
    async remove(name, streamId) {
      oracle.removals.add(streamId);
      const call = { resource: name, effect: `delete ${streamId}` };
      const isRemoved = await oracle.requests.track(call, () => catalog.remove(name, streamId));
      const { tail } = oracle.stored.incarnation(streamId);
      demand(tail === undefined, 'REMOVED_BUT_LIVE', () => `${isRemoved}: ${name} ${streamId}`);
      return isRemoved;
    },
    async saveSettings(streamId, change) {
      const incarnation = oracle.stored.incarnation(streamId);
      const isSaved = await oracle.requests.track({ resource: incarnation.name }, () =>
        catalog.saveSettings(streamId, change),
      );
      const { tail, revision = 0, settings } = incarnation;
      const saved = change.expected + 1;
      const what = () => `${isSaved}: ${saved}, now ${revision}, epoch ${tail?.epoch}`;
      if (tail === undefined) return isSaved;
      demand(revision >= saved, 'SETTINGS_WRONG', what);
      if (!isSaved) return false;
      demand(tail.epoch >= saved, 'ACKNOWLEDGED_BEFORE_EPOCH', what);
      const isSame = canonicalText(settings.get(saved)) === canonicalText(change.settings);
      demand(isSame, 'SETTINGS_WRONG', what);
      incarnation.acknowledgedRevision = Math.max(incarnation.acknowledgedRevision, saved);
      return true;
    },
  };
}
