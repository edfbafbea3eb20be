/** Forms and their inputs. */

import { type ComponentChildren as Children, createContext, type VNode } from 'preact';
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { asFields } from '../../wire/fields.ts';
import { inFormWords, type Labels } from './form-words.ts';
import { Problem } from './layout.tsx';

export type Values = Record<string, string>;

/** The latest failure of a form, and the input that it concerns. */
interface Failed {
  readonly error?: { readonly message: string };
  readonly input?: string | undefined;
}

const Failure = createContext<Failed>({});

function inputOf(form: HTMLFormElement, error: unknown): HTMLInputElement | undefined {
  const { code, details } = asFields(error);
  // Only these have a place for the error.
  const inputs = [...form.querySelectorAll<HTMLInputElement>('[aria-describedby]')];
  const named = String(asFields(details)['field']).replace(/\[.*/, '');
  const field = named === 'delivery_limit' ? 'max_attempts' : named;
  const byCode = /^(?:invalid_name|name_taken)$/.test(String(code))
    ? 'name'
    : /^(?:stream|queue|exchange)_not_found$/.test(String(code)) && 'destination';
  return (
    inputs.find(({ name }) => `${name}.`.startsWith(`${field}.`) || field.startsWith(`${name}.`)) ??
    inputs.find(({ name }) => name === byCode)
  );
}

function labelsOf(form: HTMLFormElement): Labels {
  const inputs = [...form.querySelectorAll<HTMLInputElement>('input, select')];
  return Object.fromEntries(
    inputs.map(({ name, labels }) => [name, labels?.[0]?.textContent ?? name]),
  );
}

export function valuesOf(form: HTMLFormElement): Values {
  return Object.fromEntries(new FormData(form)) as Values;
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
  const [failure, setFailure] = useState<Failed>({});
  const [isBusy, setBusy] = useState(false);
  const run = async (form: HTMLFormElement) => {
    setBusy(true);
    setFailure({});
    try {
      await submit(valuesOf(form));
    } catch (error) {
      const input = inputOf(form, error);
      input?.closest('details')?.setAttribute('open', '');
      input?.focus();
      if (!input) form.closest('dialog')?.scrollTo(0, 0);
      const message = inFormWords(error, labelsOf(form));
      setFailure({ error: { ...asFields(error), message }, input: input?.name });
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
            error={{
              message: failure.error?.message
                .replace(`${given.name}: `, '')
                .replace(`${label}: `, ''),
            }}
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
