/** How each kind of resource is edited: what its form starts with, and the request that saves the changes (SPEC CF8). */
import type {
  Client,
  ConsentOptions,
  PolicyEntry,
  Preview,
  Push,
  PushInfo,
} from '../../client/connect.ts';
import { optional } from '../../reports/loading.ts';
import { editablePolicy, shownSettings, withoutOutgrownCap } from '../../reports/setting-text.ts';
import { backlogNote, leftBehindNote } from '../../reports/units.ts';
import { asFields, type Fields } from '../../wire/fields.ts';
import { changesOf, UNCHANGED } from './changes.ts';
import type { Change } from './consent.ts';
import type { Field, Texts } from './schema-fields.ts';

export interface Editable {
  /** Omitted for a new resource. */
  readonly stored?: object;
  /** The type of `changes` is the schema's, which the compiler does not know. */
  change(changes: never, name: string): Change;
}

/** An untouched form sends no request. */
export function changeOf(
  { stored, change }: Editable,
  fields: readonly Field[],
  texts: Texts,
): Change {
  const changes = changesOf(fields, stored ?? {}, texts);
  if (stored && Object.keys(changes).length === 0) return { save: async () => UNCHANGED };
  const given = Object.entries(changes).filter(([, value]) => stored || value !== null);
  return change(Object.fromEntries(given) as never, texts['name'] ?? '');
}

interface Updatable {
  update(changes: never, options: ConsentOptions & { basedOn: object }): Promise<object>;
  previewUpdate(changes: never): Promise<Preview>;
}

/** For a stream, super stream, queue or group. */
export function settingsEdit(resource: Updatable, settings: object): Editable {
  const stored = shownSettings(settings);
  return {
    stored,
    change(typed: Fields) {
      const changes = withoutOutgrownCap(typed, stored) as never;
      return {
        preview: () => resource.previewUpdate(changes),
        save: async (consent) =>
          confirmation(
            'Saved the settings',
            await resource.update(changes, { basedOn: settings, ...consent }),
          ),
      };
    },
  };
}

/** A request replaces the whole policy. Without `current`, the policy must be new. */
export function policyEdit(open: Client['policy'], current?: PolicyEntry): Editable {
  const stored = current && editablePolicy(current);
  return {
    ...(stored && { stored }),
    change(changes: Fields, name) {
      const policy = open(current?.name ?? name);
      const { definition, ...scope } = { ...stored, ...changes };
      const declaration = { ...scope, definition: definition ?? {} } as PolicyEntry;
      return {
        preview: () => policy.previewSet(declaration),
        async save(consent) {
          if (!current && (await optional(policy.describe())))
            throw nameTaken('This policy exists. Edit it, or choose another name.');
          const saved = await policy.set(declaration, { basedOn: current ?? {}, ...consent });
          return confirmation('Saved the policy', saved);
        },
      };
    },
  };
}

export function nameTaken(message: string): Error {
  return Object.assign(new Error(message), { code: 'name_taken' });
}

type OnSaved = (target: PushInfo) => string;

export function targetEdit(push: Push, target: PushInfo, onSaved: OnSaved): Editable {
  const { status: _, url, ...settings } = target;
  return {
    stored: target,
    change(changes) {
      // The URL can be a credential, so it is sent back only if it is to be replaced.
      const basedOn = 'url' in changes || 'function' in changes ? { ...settings, url } : settings;
      return { save: () => push.update(changes, { basedOn }).then(onSaved) };
    },
  };
}

export function newTarget(push: Push, onSaved: OnSaved): Editable {
  return {
    change: (settings) => ({
      async save(consent) {
        // `ifAbsent` would replace a target with the same destination, which it takes for a retry.
        if (await optional(push.describe()))
          throw new Error('Somebody has added a target since you opened this. Go back to see it.');
        return onSaved(await push.set(settings, { ifAbsent: true, ...consent }));
      },
    }),
  };
}

/** Adds the counts of the response. */
export function confirmation(summary: string, response: unknown): string {
  const { backlog, dead_left_behind: dead } = asFields(response);
  const notes = [
    summary,
    backlog && backlogNote(Number(backlog)),
    dead && leftBehindNote(Number(dead)),
  ];
  return `${notes.filter(Boolean).join('; ')}.`;
}
