/** The two calls of an S3 client that undelete objects, on a versioned bucket whose objects are all deleted. */

export interface DeletedObject {
  readonly Key: string;
  readonly deletedMs: number;
}

interface VersionsInput {
  readonly Prefix?: string;
  readonly KeyMarker?: string;
  readonly VersionIdMarker?: string;
  readonly Delete?: { readonly Objects: readonly { readonly Key: string }[] };
}

/** Each object has a marker and a version, so a page of 1,000 entries holds 500 objects. */
export function createVersionListing(deleted: readonly DeletedObject[], objectsPerPage = 500) {
  const sorted = deleted.toSorted((a, b) => (a.Key < b.Key ? -1 : 1));
  const undeleted = new Set<string>();
  const counts = { pages: 0 };

  function firstAfter(key: string): number {
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (sorted[middle].Key > key) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  function list({ Prefix = '', KeyMarker = '', VersionIdMarker }: VersionsInput) {
    if (VersionIdMarker && undeleted.has(KeyMarker))
      throw new Error('continues from a lost marker');
    counts.pages++;
    const from = firstAfter(KeyMarker > Prefix ? KeyMarker : Prefix);
    const found = sorted
      .slice(from, from + objectsPerPage + 1)
      .filter(({ Key }) => Key.startsWith(Prefix));
    const page = found.slice(0, objectsPerPage);
    return {
      DeleteMarkers: page
        .filter(({ Key }) => !undeleted.has(Key))
        .map(({ Key, deletedMs }) => ({ Key, VersionId: 'm', LastModified: new Date(deletedMs) })),
      IsTruncated: found.length > page.length,
      NextKeyMarker: page.at(-1)?.Key,
      NextVersionIdMarker: 'm',
    };
  }

  async function send({ input }: { readonly input: VersionsInput }): Promise<object> {
    if (input.Delete === undefined) return list(input);
    for (const { Key } of input.Delete.Objects) undeleted.add(Key);
    return {};
  }

  return { send, undeleted, counts };
}
