/** Dialogs that create, edit and delete a resource. Their fields come from the service's OpenAPI document. */

import type { ComponentChildren as Children, VNode } from 'preact';
import { useRef } from 'preact/hooks';
import type { ConsentOptions, DelayedSelection, Preview } from '../../client/connect.ts';
import { removalEffects } from '../../reports/deletion.ts';
import { Action, type Previewed, type Run } from '../shared/action.tsx';
import { Input, type Values } from '../shared/forms.tsx';
import { Await } from '../shared/layout.tsx';
import { navigate } from '../shared/location.ts';
import { usePoll } from '../shared/polling.ts';
import { client } from '../shared/session.ts';
import { type Change, saveAsking } from './consent.ts';
import { changeOf, confirmation, type Editable } from './edits.ts';
import { type Field, operationFields, textsOf } from './schema-fields.ts';

let document: object | undefined;

interface EditorProps {
  label: string;
  /** The label of the button that saves, if it is not `label`. */
  confirm?: string;
  title: string;
  isAllowed: boolean;
  /** Shown above the fields. */
  note?: string | false;
  /** The operation whose body has the fields, such as `put streams/{stream}`. */
  operation: string;
  /** These are shown first. The others are folded away unless they are set. */
  main: readonly string[];
  omit?: readonly string[];
  /** Asks for a name too. */
  isNew?: boolean;
  /** A function is called when the dialog opens. */
  edit: Editable | (() => Promise<Editable>);
}

type Read = (values: Values) => Change;

export function Editor(props: EditorProps): VNode {
  const read = useRef<Read>(null);
  const run: Run = async (values, { signal }, accepted) => {
    if (!read.current) throw new Error('The form has not loaded yet.');
    return await saveAsking(read.current(values), accepted, signal);
  };
  return (
    <Action
      label={props.label}
      confirm={props.confirm}
      title={props.title}
      isAllowed={props.isAllowed}
      {...(props.isNew && { tone: 'primary' })}
      run={run}
    >
      {props.note && <p class="notice warn">{props.note}</p>}
      {props.isNew && <Input label="Name" name="name" required />}
      <Settings {...props} read={read} />
    </Action>
  );
}

async function loadForm({
  operation,
  omit = [],
  edit,
}: EditorProps): Promise<{ readonly fields: readonly Field[]; readonly editable: Editable }> {
  document ??= await client.service.openApi();
  return {
    fields: operationFields(document, operation).filter(({ name }) => !omit.includes(name)),
    editable: typeof edit === 'function' ? await edit() : edit,
  };
}

function Settings({ read, ...props }: EditorProps & { read: { current: Read | null } }): VNode {
  const { operation, main } = props;
  const loaded = usePoll(() => loadForm(props), [operation], 0);
  return (
    <Await value={loaded}>
      {({ fields, editable }) => {
        const texts = textsOf(fields, editable.stored ?? {});
        read.current = (values) => changeOf(editable, fields, values);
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
  const change: Change = {
    preview: resource.previewDelete?.bind(resource),
    async save(consent) {
      await resource.delete(consent);
      if (next) navigate(next);
      return `Deleted ${name}.`;
    },
  };
  const run: Run = (_, { signal }, accepted) => saveAsking(change, accepted, signal);
  const preview =
    of &&
    (async (): Promise<Previewed> => {
      const { notes, ...counts } = await removalEffects(client, of, 'deletion');
      return { content: <b>{notes.join(' ')}</b>, run, ...counts };
    });
  return (
    <Action
      label={label}
      tone="danger"
      title={`Delete ${name}?`}
      isAllowed={isAllowed}
      {...(preview ? { preview } : { run })}
    >
      <p>{children}</p>
    </Action>
  );
}

export function creation(
  name: string,
  { result, isCreated }: { result: unknown; isCreated: boolean },
): string {
  return isCreated
    ? confirmation(`Created ${name}`, result)
    : `${name} already exists, and was not changed.`;
}
