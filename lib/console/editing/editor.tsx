/** Dialogs that create, edit and delete a resource. Their fields come from the service's OpenAPI document. */

import type { ComponentChildren as Children, VNode } from 'preact';
import { useRef } from 'preact/hooks';
import type { ConsentOptions, DelayedSelection, Preview } from '../../client/connect.ts';
import { removalEffects } from '../../reports/deletion.ts';
import { mayRemove, removalNotes } from '../../reports/removals.ts';
import { backlogNote, leftBehindNote } from '../../reports/units.ts';
import { asFields } from '../../wire/fields.ts';
import { Action, type Checked, type Controls } from '../shared/action.tsx';
import { Input, type Values } from '../shared/forms.tsx';
import { Await } from '../shared/layout.tsx';
import { navigate } from '../shared/location.ts';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { bodyOf, type Field, fieldsOf, type Schema, textsOf } from './schema-fields.ts';

/** The part of the OpenAPI document that describes request bodies. */
interface ApiDocument {
  readonly paths: Record<
    string,
    Record<string, { requestBody: { content: Record<string, { schema: Schema }> } }>
  >;
  readonly components: { readonly schemas: Record<string, Schema> };
}

let document: object | undefined;

async function loadFields(operation: string): Promise<Field[]> {
  document ??= await client.service.openApi();
  const { paths, components } = document as ApiDocument;
  const [method = '', path] = operation.split(' ');
  const body = paths[`/v1/${path}`]?.[method]?.requestBody.content['application/json']?.schema;
  const schema = body?.$ref ? components.schemas[body.$ref.replace(/.*\//, '')] : body;
  if (schema === undefined) throw new Error(`the service does not describe ${operation}`);
  return fieldsOf(schema);
}

interface EditorProps {
  label: string;
  title: string;
  isAllowed: boolean;
  /** Shown above the fields. */
  note?: string | false;
  /** A method and a path of the API, such as `put streams/{stream}`. With `patch`, only changes are sent. */
  operation: string;
  /** These are shown first. The others are folded away unless they are set. */
  main: readonly string[];
  omit?: readonly string[];
  current?: object;
  /** Asks for a name too. */
  isNew?: boolean;
  /** The body's type is the schema's, which the compiler does not know. Returns the confirmation. */
  save: (body: never, name: string, consent: ConsentOptions) => Promise<string>;
  /** Asks what `save` would remove. */
  preview?: (body: never, name: string) => Promise<Preview>;
}

type Read = (values: Values) => object;

/**
 * What the user must accept before a change is saved. If the preview fails, nothing is saved (SPEC T39). It does not wait
 * for a refusal, because 0.12.0 would make the change.
 */
async function cautionsOf(preview: Promise<Preview> | undefined): Promise<Checked> {
  if (preview === undefined) return { cautions: [] };
  const { warnings = [], removals } = await preview;
  // A warning can start with a field's name, which a notice would capitalize.
  const warned = warnings.map(({ message }) => `Warning: ${message}`);
  return { cautions: [...warned, ...removalNotes(removals)], isLoss: mayRemove(removals) };
}

export function Editor(props: EditorProps): VNode {
  const read = useRef<Read>(null);
  const bodyFrom = (values: Values): object => {
    if (!read.current) throw new Error('The form has not loaded yet.');
    return read.current(values);
  };
  const run = (values: Values, _: Controls, consent: ConsentOptions) =>
    props.save(bodyFrom(values) as never, values['name'] ?? '', consent);
  const check = async (values: Values): Promise<Checked> =>
    await cautionsOf(props.preview?.(bodyFrom(values) as never, values['name'] ?? ''));
  return (
    <Action
      label={props.label}
      title={props.title}
      isAllowed={props.isAllowed}
      {...(props.isNew && { tone: 'primary' })}
      run={run}
      check={check}
    >
      {props.note && <p class="notice warn">{props.note}</p>}
      {props.isNew && <Input label="Name" name="name" required />}
      <Settings {...props} read={read} />
    </Action>
  );
}

function Settings({
  operation,
  main,
  omit = [],
  current = {},
  read,
}: EditorProps & { read: { current: Read | null } }): VNode {
  const loaded = usePoll(() => loadFields(operation), [operation], 0);
  return (
    <Await value={loaded}>
      {(all) => {
        const fields = all.filter(({ name }) => !omit.includes(name));
        const texts = textsOf(fields, current);
        read.current = (values) =>
          bodyOf(fields, values, operation.startsWith('patch') ? texts : undefined);
        const isMain = ({ name, fallback }: Field) =>
          main.includes(name) || !['', 'false', fallback].includes(texts[name] ?? '');
        const inputs = (some: readonly Field[]) => (
          <div class="pair">
            {some.map(({ name, description, choices, fallback, isRequired }) => (
              <Input
                key={name}
                name={name}
                label={name
                  .replace(/^definition\./, '')
                  .replace(/[._-]/g, ' ')
                  .replace(/^./, (first) => first.toUpperCase())}
                initial={texts[name]}
                placeholder={fallback}
                required={isRequired}
                choices={choices}
                hint={description}
              />
            ))}
          </div>
        );
        const others = fields.filter((field) => !isMain(field));
        const rank = ({ name }: Field) => [...main, name].indexOf(name);
        return (
          <>
            {inputs(fields.filter(isMain).sort((a, b) => rank(a) - rank(b)))}
            {others.length > 0 && (
              <details>
                <summary>More settings</summary>
                {inputs(others)}
              </details>
            )}
          </>
        );
      }}
    </Await>
  );
}

export function Delete({
  label = 'Delete',
  name,
  resource,
  of,
  isAllowed,
  next,
  children,
}: {
  label?: string;
  name: string;
  resource: {
    delete(options: ConsentOptions & { readonly ifExists?: boolean }): Promise<void>;
    previewDelete?: () => Promise<Preview>;
  };
  /** Set if the resource has messages. */
  of?: DelayedSelection;
  isAllowed: boolean;
  /** The view to show afterwards. */
  next?: string;
  children: Children;
}): VNode {
  const run = async (_values: Values, _controls: Controls, { acceptLoss }: ConsentOptions) => {
    await resource.delete(acceptLoss ? { acceptLoss } : {});
    if (next) navigate(next);
    return `Deleted ${name}.`;
  };
  const check = async (): Promise<Checked> => await cautionsOf(resource.previewDelete?.());
  const preview =
    of &&
    (async () => ({
      content: <b>{(await removalEffects(client, of, 'deletion')).join(' ')}</b>,
      run,
    }));
  return (
    <Action
      label={label}
      tone="danger"
      title={`Delete ${name}?`}
      isAllowed={isAllowed}
      check={check}
      {...(preview ? { preview } : { run })}
    >
      <p>{children}</p>
    </Action>
  );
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

export function creation(
  name: string,
  { result, isCreated }: { result: unknown; isCreated: boolean },
): string {
  return isCreated
    ? confirmation(`Created ${name}`, result)
    : `${name} already exists, and was not changed.`;
}
