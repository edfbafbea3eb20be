/**
 * Applies an update expression. Right-hand sides and list indexes refer to the old item, so the order of the actions
 * does not matter.
 */
import type { Attribute, Item } from '../../../lib/stores/aws/shared/table.ts';
import { hasMember } from './attribute-order.ts';
import {
  comparePaths,
  type DocumentPath,
  elementOf,
  type PathElement,
  valueAt,
} from './document-path.ts';
import { setValue, wrongOperand } from './set-value.ts';
import type { MemberChange, Update } from './update.ts';
import { ValidationException } from './validation-exception.ts';

type Change =
  | { readonly kind: 'write'; readonly path: DocumentPath; readonly value: Attribute }
  | { readonly kind: 'remove'; readonly path: DocumentPath };

export function applyUpdate(update: Update, before: Item): Item {
  const changes = [
    ...update.sets.map(({ path, value }) => write(path, setValue(value, before))),
    ...update.adds.map((change) => addMembers(change, before)),
    ...update.deletes.flatMap((change) => deleteMembers(change, before)),
    ...update.removes.map(remove),
  ];
  for (const { path } of changes) checkParent(path, before);

  // Write in ascending order, so that indexes beyond the end append in order. Then remove in descending order, so that
  // no pending index shifts.
  const ordered = changes.sort((a, b) => comparePaths(a.path, b.path));
  const writes = ordered.filter((change) => change.kind === 'write');
  const removals = ordered.filter(
    ({ kind, path }) => kind === 'remove' && valueAt(before, path) !== undefined,
  );
  const draft = new Draft(before);
  for (const { path, value } of writes) draft.write(path, value);
  for (const { path } of removals.reverse()) draft.remove(path);
  return draft.item;
}

function write(path: DocumentPath, value: Attribute): Change {
  return { kind: 'write', path, value };
}

function remove(path: DocumentPath): Change {
  return { kind: 'remove', path };
}

function addMembers({ path, value }: MemberChange, before: Item): Change {
  const present = valueAt(before, path);
  if (present === undefined) return write(path, value);
  if ('N' in present && 'N' in value) {
    return write(
      path,
      setValue({ kind: 'sum', left: literal(present), right: literal(value) }, before),
    );
  }
  if (!('BS' in present && 'BS' in value)) throw wrongOperand();
  const added = value.BS.filter((member) => !hasMember(present.BS, member));
  return write(path, { BS: [...present.BS, ...added].sort(Buffer.compare) });
}

/** Emptying a set removes the attribute. Deleting from a missing set does nothing. */
function deleteMembers({ path, value }: MemberChange, before: Item): Change[] {
  const present = valueAt(before, path);
  if (present === undefined) return [];
  if (!('BS' in present && 'BS' in value)) throw wrongOperand();
  const BS = present.BS.filter((member) => !hasMember(value.BS, member));
  return [BS.length === 0 ? remove(path) : write(path, { BS })];
}

function literal(value: Attribute): { readonly kind: 'value'; readonly value: Attribute } {
  return { kind: 'value', value };
}

function checkParent(path: DocumentPath, before: Item): void {
  const parent = valueAt(before, path.slice(0, -1));
  const wanted = path.at(-1)?.kind === 'index' ? 'L' : 'M';
  if (parent !== undefined && wanted in parent) return;
  throw new ValidationException(
    'The document path provided in the update expression is invalid for update',
  );
}

/** Edits a copy of an item. Each container is copied once, however many of its elements change. */
class Draft {
  readonly #copies = new Set<Attribute>();
  readonly #root: Attribute;

  constructor(item: Item) {
    this.#root = this.#copy({ M: item });
  }

  get item(): Item {
    return this.#root.M;
  }

  write(path: DocumentPath, value: Attribute): void {
    setElement(this.#parentOf(path), path.at(-1), value);
  }

  remove(path: DocumentPath): void {
    const [parent, element] = [this.#parentOf(path), path.at(-1)];
    if (element.kind === 'index') parent.L.splice(element.index, 1);
    else delete parent.M[element.name];
  }

  #parentOf(path: DocumentPath): Attribute {
    return path.slice(0, -1).reduce((parent, element) => {
      const child = this.#copy(elementOf(parent, element));
      setElement(parent, element, child);
      return child;
    }, this.#root);
  }

  #copy(container: Attribute): Attribute {
    if (this.#copies.has(container)) return container;
    const copy = 'L' in container ? { L: [...container.L] } : { M: { ...container.M } };
    this.#copies.add(copy);
    return copy;
  }
}

function setElement(container: Attribute, element: PathElement, value: Attribute): void {
  if (element.kind === 'index') {
    container.L[Math.min(element.index, container.L.length)] = value;
    return;
  }
  // An assignment would not create a field named `__proto__`.
  const field = { value, enumerable: true, writable: true, configurable: true };
  Object.defineProperty(container.M, element.name, field);
}
