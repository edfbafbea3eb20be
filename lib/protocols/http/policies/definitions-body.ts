/**
 * Reads the body of an import. Its entries are counted and measured as bytes, and then parsed one at a time, because
 * a parsed document can take hundreds of times its size (SPEC POL10).
 */

import type { DefinitionsDocument } from '../../../core/policies/definitions.ts';
import { ENTRIES_MAX } from '../../../core/policies/parse-definitions.ts';
import { quote } from '../../../core/quote.ts';
import { invalid, LogError } from '../../../services/shared/log-error.ts';
import { asFields } from '../../../wire/fields.ts';
import { headerTexts } from '../../../wire/header-texts.ts';
import { type JsonPiece, scanFirstElements, visitFields } from '../../../wire/json-text.ts';
import {
  bufferOf,
  isArrayAt,
  isNullAt,
  isObjectAt,
  parseExactJson,
  pieceOf,
  requireJson,
  utf8Text,
} from '../body/json-body.ts';
import { DECLARATION_BYTES_MAX, withEncodedMessage } from '../schedules/schedule.schemas.ts';
import { fieldText } from '../shared/control-body.ts';

/** Fits a super stream with the most and the longest binding keys. */
const ENTRY_BYTES_MAX = 300_000;
const SECTIONS_MAX = 100;
const SCALAR_BYTES_MAX = 100;

export function definitionsDocument(bytes: Uint8Array): DefinitionsDocument {
  requireJson(bytes, 'the body');
  if (!isObjectAt(bytes, pieceOf(bytes)))
    throw invalid('the body', 'the body must be a JSON object');
  const { sections, scalars } = scanSections(bytes);
  function* parse(key: string, entries: readonly JsonPiece[]): Generator<unknown> {
    for (const [at, { start, end }] of entries.entries()) {
      const [path, text] = [`${key}[${at}]`, bytes.subarray(start, end)];
      const entry = parseExactJson(text, path);
      yield isObjectAt(bytes, { start })
        ? withVerbatimParts(key, asFields(entry), { text, path })
        : entry;
    }
  }
  return {
    keys: [...sections.keys()],
    hasField: (name, section) =>
      hasField(bytes, name, section ? [sections.get(section)] : [...sections.values()]),
    text(key) {
      const piece = scalars.get(key);
      if (!piece || piece.end - piece.start > SCALAR_BYTES_MAX) return undefined;
      const value = parseExactJson(bytes.subarray(piece.start, piece.end), key);
      return typeof value === 'string' ? value : undefined;
    },
    list(key) {
      const entries = sections.has(key) ? sections.get(key) : [];
      return entries && parse(key, entries);
    },
  };
}

function withVerbatimParts(
  section: string,
  entry: Record<string, unknown>,
  { text, path }: { readonly text: Uint8Array; readonly path: string },
): unknown {
  if (section === 'groups') return { ...entry, ...filterText(text) };
  if (section === 'schedules')
    return withEncodedMessage(entry, fieldText(text, 'message'), `${path}.message`);
  return section === 'bindings' ? withDigits(text, path) : entry;
}

type Entries = readonly JsonPiece[] | undefined;

/** A section that is neither an array nor null has no entries. */
function scanSections(bytes: Uint8Array) {
  const sections = new Map<string, Entries>();
  const scalars = new Map<string, JsonPiece>();
  let [sectionCount, entryCount] = [0, 0];
  visitFields(bytes, 0, ({ name, value }) => {
    if (++sectionCount > SECTIONS_MAX)
      throw invalid('the body', `the body has more than ${SECTIONS_MAX} sections`);
    if (!isArrayAt(bytes, value)) {
      scalars.set(name, value);
      return void sections.set(name, isNullAt(bytes, value) ? [] : undefined);
    }
    const { elements, count } = scanFirstElements(bytes, value.start, ENTRIES_MAX - entryCount);
    entryCount += count;
    if (entryCount > ENTRIES_MAX)
      throw new LogError(
        `an import may have ${ENTRIES_MAX} entries, but ${quote(name)} brings it to ${entryCount}; split the definitions`,
        { code: 'request_too_large', details: { limit: ENTRIES_MAX, actual: entryCount } },
      );
    for (const [at, { start, end }] of elements.entries()) checkEntrySize(name, at, end - start);
    sections.set(name, elements);
  });
  return { sections, scalars };
}

function checkEntrySize(section: string, at: number, actual: number): void {
  const limit = section === 'schedules' ? DECLARATION_BYTES_MAX : ENTRY_BYTES_MAX;
  if (actual <= limit) return;
  const field = `${section.slice(0, 64)}[${at}]`;
  throw new LogError(`${field} has ${actual} bytes; an entry may have ${limit}`, {
    code: 'request_too_large',
    details: { field, limit, actual },
  });
}

function hasField(bytes: Uint8Array, field: string, sections: readonly Entries[]): boolean {
  if (![field, '\\u00'].some((text) => bufferOf(bytes).includes(text))) return false;
  let isFound = false;
  const hasIt = (entry: JsonPiece) => {
    if (isObjectAt(bytes, entry))
      visitFields(bytes, entry.start, ({ name }) => {
        isFound ||= name === field;
      });
    return isFound;
  };
  return sections.some((entries) => entries?.some(hasIt));
}

/** Binding arguments match by the digits that they were written with (SPEC X1). */
function withDigits(text: Uint8Array, path: string): unknown {
  return JSON.parse(utf8Text(text, path), (_key, value, { source }) =>
    typeof value === 'number' && source ? JSON.rawJSON(source) : value,
  );
}

/** A group's filter is stored verbatim (SPEC F9). */
function filterText(entry: Uint8Array): { readonly filter?: string } {
  const filter = headerTexts(entry, ['filter']).get('filter');
  return filter === undefined ? {} : { filter };
}
