/** Forms, and the dialog that every change goes through. */

import { type ComponentChildren as Children, createContext, type VNode } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { withoutHttpAdvice } from '../../health/loading.ts';
import { asFields } from '../../wire/fields.ts';
import { Problem } from './layout.tsx';
import { events, refresh, TARGET } from './session.ts';

export type Values = Record<string, string>;

/** The latest failure of a form, and the input that it concerns. */
const Failure = createContext<{ error?: unknown; input?: string | undefined }>({});

function inputOf(form: HTMLFormElement, error: unknown): HTMLInputElement | undefined {
  const { code, details } = asFields(error);
  const inputs = [...form.querySelectorAll<HTMLInputElement>('input, select')];
  const field = String(asFields(details)['field']).replace(/\[.*/, '');
  const byCode = /^(?:invalid_name|name_taken)$/.test(String(code))
    ? 'name'
    : /^(?:stream|queue|exchange)_not_found$/.test(String(code)) && 'destination';
  return (
    inputs.find(({ name }) => `${name}.`.startsWith(`${field}.`) || field.startsWith(`${name}.`)) ??
    inputs.find(({ name }) => name === byCode)
  );
}

export function Form({
  submit,
  style = 'stack',
  children,
}: {
  submit: (values: Values) => unknown;
  style?: 'stack' | 'row';
  children: Children;
}): VNode {
  const [failure, setFailure] = useState<{ error?: unknown; input?: string | undefined }>({});
  const [isBusy, setBusy] = useState(false);
  const run = async (form: HTMLFormElement) => {
    setBusy(true);
    setFailure({});
    try {
      await submit(Object.fromEntries(new FormData(form)) as Values);
    } catch (error) {
      const input = inputOf(form, error);
      input?.closest('details')?.setAttribute('open', '');
      input?.focus();
      if (!input) form.closest('dialog')?.scrollTo(0, 0);
      setFailure({ error, input: input?.name });
    }
    setBusy(false);
  };
  return (
    <form
      class={style}
      aria-busy={isBusy}
      onSubmit={(event) => {
        event.preventDefault();
        if (!isBusy) void run(event.currentTarget);
      }}
    >
      {failure.input === undefined && <Problem error={failure.error} />}
      <Failure.Provider value={failure}>{children}</Failure.Provider>
    </form>
  );
}

interface InputProps {
  label: string;
  name: string;
  initial?: string | undefined;
  placeholder?: string;
  required?: boolean;
  choices?: readonly string[] | undefined;
  /** Backticks mark code. */
  hint?: string;
}

export function Input({
  label,
  initial = '',
  choices,
  hint,
  placeholder,
  ...given
}: InputProps): VNode {
  const input = useRef<HTMLInputElement & HTMLSelectElement>(null);
  // Follows the URL without replacing the element, which would lose focus.
  useLayoutEffect(() => {
    if (input.current) input.current.value = initial;
  }, [initial]);
  const id = useId();
  const failure = useContext(Failure);
  const isInvalid = failure.input === given.name;
  const attributes = {
    ...given,
    id,
    ref: input,
    'aria-invalid': isInvalid,
    'aria-describedby': `${id}-note`,
  };
  return (
    <div class="field">
      <label for={id}>{label}</label>
      {choices ? (
        <select {...attributes}>
          <option value="">{placeholder && `Default: ${placeholder}`}</option>
          {[...new Set([...choices, initial])].filter(Boolean).map((choice) => (
            <option key={choice}>{choice}</option>
          ))}
        </select>
      ) : (
        <input autocomplete="off" spellcheck={false} placeholder={placeholder} {...attributes} />
      )}
      <div id={`${id}-note`} class="muted">
        {isInvalid ? (
          <Problem
            error={{ message: withoutHttpAdvice(failure.error).replace(`${given.name}: `, '') }}
          />
        ) : (
          hint?.split('`').map((part, at) => (at % 2 === 1 ? <code key={at}>{part}</code> : part))
        )}
      </div>
    </div>
  );
}

/** The position of a seek, as the value `from`. */
export function PositionInput(): VNode {
  return (
    <Input
      label="Offset or time"
      name="from"
      placeholder="120, first, next, 15m or 2026-01-31 09:00"
      required
    />
  );
}

interface ActionProps {
  label: string;
  title: string;
  tone?: 'primary' | 'danger' | undefined;
  disabled?: boolean;
  /** The dialog cannot be confirmed yet. */
  isWaiting?: boolean;
  /** Returns the confirmation to show. */
  run: (values: Values) => Promise<string>;
  /** Returns what the user must accept before the action runs. */
  check?: ((values: Values) => Promise<readonly string[]>) | undefined;
  children: Children;
}

/** A button that asks before it runs. */
export function Action(props: ActionProps): VNode {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button
        type="button"
        class={props.tone}
        disabled={props.disabled}
        onClick={() => setOpen(true)}
      >
        {props.label}
      </button>
      {isOpen && <Dialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}

/** Appends the warnings that arrive during an action to its confirmation, unless the user has accepted them. */
async function withWarnings(
  run: () => Promise<string>,
  accepted: readonly string[],
): Promise<string> {
  const warnings = new Set<string>();
  const add = (event: Event) => warnings.add(`Warning: ${(event as CustomEvent<string>).detail}.`);
  events.addEventListener('warning', add);
  const confirmation = await run().finally(() => events.removeEventListener('warning', add));
  // The client can put the resource's name before a warning's text.
  const endings = accepted.map((caution) => `${caution.replace(/^Warning/, '')}.`);
  const others = [...warnings].filter((one) => !endings.some((ending) => one.endsWith(ending)));
  return [confirmation, ...others].join(' ');
}

const ACCEPTED = 'cautions accepted';

/** Takes a tick and not a second press, so that a double click accepts nothing. */
function Cautions({ cautions }: { cautions: readonly string[] }): VNode {
  const box = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    box.current?.focus({ preventScroll: true });
    box.current?.scrollIntoView({ block: 'center' });
  }, []);
  return (
    <div role="alert" class="stack">
      {cautions.map((text) => (
        <p key={text} class="notice warn">
          {text}.
        </p>
      ))}
      <label class="accept">
        <input ref={box} type="checkbox" name={ACCEPTED} required /> Go on anyway
      </label>
    </div>
  );
}

function Dialog({
  label,
  title,
  tone = 'primary',
  isWaiting,
  run,
  check,
  children,
  onClose,
}: ActionProps & { onClose: () => void }): VNode {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = () => dialog.current?.close();
  const [cautions, setCautions] = useState<readonly string[]>([]);
  const submit = async ({ [ACCEPTED]: isAccepted, ...values }: Values) => {
    const found = isAccepted ? [] : ((await check?.(values)) ?? []);
    if (found.length > 0) return setCautions(found);
    const detail = await withWarnings(() => run(values), cautions);
    close();
    events.dispatchEvent(new CustomEvent('done', { detail }));
    refresh();
  };
  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onClose={onClose}
      onInput={({ target }) => asFields(target)['name'] === ACCEPTED || setCautions([])}
    >
      <p class="target">
        On <b>{TARGET}</b>
      </p>
      <h2>{title}</h2>
      <Form submit={submit}>
        {children}
        {cautions.length > 0 && <Cautions cautions={cautions} />}
        <div class="row end buttons">
          <button type="button" onClick={close}>
            Back
          </button>
          <button type="submit" class={tone} disabled={isWaiting}>
            {label}
          </button>
        </div>
      </Form>
    </dialog>
  );
}

/** Announces the result of the latest action. */
export function Toast(): VNode {
  const [text, setText] = useState('');
  useLayoutEffect(() => {
    let timer: number | undefined;
    const show = (event: Event) => {
      setText((event as CustomEvent<string>).detail);
      clearTimeout(timer);
      timer = window.setTimeout(() => setText(''), 10_000);
    };
    events.addEventListener('done', show);
    return () => events.removeEventListener('done', show);
  }, []);
  return <div role="status">{text && <p class="toast">{text}</p>}</div>;
}
