/** Builds a block summary at hundreds of MiB/s by skipping body-only records without allocating. */
import { assert } from '../../../core/assert.ts';
import type { GeoBox, GeoPoint } from '../../../core/filter/filter.ts';
import { comparedText, FilterHeaders } from '../../../core/filter/filter-headers.ts';
import { decodeRecord, type WireRecord } from '../../../wire/record.ts';
import { VarintReader } from '../../../wire/varint.ts';
import { type BlockSummary, headerEntry, wildcardEntry } from './block-summary.ts';
import { BloomBuilder } from './bloom-filter.ts';

/** A header with more distinct values, such as an id, would saturate the filter, so only its name is indexed. */
const TEXTS_MAX = 256;

/** The low two bits of the form are the content type; higher bits mark optional parts (wire/record). */
const BODY_ONLY_FORM_MAX = 3;

/** Publishing stores this name unescaped. */
const BLIND_COPIES = Buffer.from('"BCC"');

export class SummaryBuilder {
  readonly #values = new BloomBuilder();
  readonly #keys = new BloomBuilder();
  readonly #headers = new BloomBuilder();
  /** Distinct values per header, until they exceed the limit. */
  readonly #texts = new Map<string, Set<string>>();
  #hasUnfiltered = false;
  #isPublic = true;
  #bounds: GeoBox | undefined;

  /** Throws unless there are exactly `count` valid records, so an unreadable block is never sealed. */
  add(records: Uint8Array, count: number): void {
    const reader = new VarintReader(records);
    for (let index = 0; index < count; index++) {
      const start = reader.position;
      const length = reader.next('record length');
      const form = records[reader.position] ?? 0;
      if (length > 0 && form <= BODY_ONLY_FORM_MAX) {
        reader.skip(length, 'record');
        this.#hasUnfiltered = true;
      } else {
        reader.position = start;
        this.#addParts(decodeRecord(reader));
      }
    }
    assert(
      reader.position === records.length,
      () => `trailing bytes: ${count} records end at byte ${reader.position} of ${records.length}`,
    );
  }

  finish(): BlockSummary {
    return {
      values: this.#values.finish(),
      keys: this.#keys.finish(),
      headers: this.#finishHeaders(),
      hasUnfiltered: this.#hasUnfiltered,
      ...(this.#isPublic && { isPublic: true }),
      ...(this.#bounds && { bounds: this.#bounds }),
    };
  }

  #addParts({ key, headers }: WireRecord): void {
    if (key !== undefined) this.#keys.add(key);
    if (headers === undefined) {
      this.#hasUnfiltered = true;
      return;
    }
    const text = Buffer.from(headers.buffer, headers.byteOffset, headers.length);
    if (text.includes(BLIND_COPIES)) this.#isPublic = false;
    const read = new FilterHeaders(headers);
    const [values, point] = [read.values(), read.point()];
    if (values === undefined) this.#hasUnfiltered = true;
    for (const value of values ?? []) this.#values.add(value);
    if (point !== undefined) this.#bounds = withPoint(this.#bounds, point);
    for (const name of Object.keys(read.members)) this.#addHeader(name, read.members[name]);
  }

  #addHeader(name: string, value: unknown): void {
    const texts = this.#texts.get(name);
    // Fast path for high-cardinality headers.
    if (texts !== undefined && texts.size > TEXTS_MAX) return;
    const text = comparedText(value);
    if (text === undefined) return;
    if (texts === undefined) this.#texts.set(name, new Set([text]));
    else texts.add(text);
  }

  #finishHeaders(): Uint8Array {
    for (const [name, texts] of this.#texts) {
      const entries = [...texts].map((text) => headerEntry(name, text));
      const isMany = texts.size > TEXTS_MAX;
      for (const entry of isMany ? [wildcardEntry(name)] : entries) this.#headers.add(entry);
    }
    return this.#headers.finish();
  }
}

function withPoint(bounds: GeoBox | undefined, { lat, lon }: GeoPoint): GeoBox {
  if (bounds === undefined) return { minLat: lat, maxLat: lat, minLon: lon, maxLon: lon };
  return {
    minLat: Math.min(bounds.minLat, lat),
    maxLat: Math.max(bounds.maxLat, lat),
    minLon: Math.min(bounds.minLon, lon),
    maxLon: Math.max(bounds.maxLon, lon),
  };
}
